import t from 'tap'
import { formatToken, parseToken } from '../../../../agent/cluster/joining/token.ts'

const TOKEN = {
  id: '00ab00ab00ab',
  secret: Buffer.alloc(16),
  cluster: '0123456789ab',
  addresses: ['10.0.0.1:7946', '[fd00::1]:1', 'n3.example.com:65535'],
}

t.test('a token is one word, and every slip in it is noticed without being quoted', async (t) => {
  const text = formatToken(TOKEN)
  t.match(text, /^[a-z0-9_]+$/)
  t.same(parseToken(` ${text}\n`), TOKEN)
  const slips = [...text].flatMap((char, i) => [
    text.slice(0, i),
    text.slice(0, i) + (char === '2' ? '3' : '2') + text.slice(i + 1),
  ])
  const messages = [...slips, text.repeat(1000), 'SWMTKN-1-abc'].map((slip) => {
    try {
      return parseToken(slip).id
    } catch (error) {
      return (error as Error).message.split(':')[0]
    }
  })
  t.same(
    [...new Set(messages)],
    ['this is no invitation', 'this token is of a newer release', 'the token is incomplete or mistyped'],
  )
})
