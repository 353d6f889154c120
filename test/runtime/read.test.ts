import { Readable } from 'node:stream'
import t from 'tap'
import { readIfThere, readOrEmpty, readUpTo } from '../../runtime/read.ts'

t.test('a missing file is told from one that cannot be read, unless either counts as empty', async (t) => {
  const folder = t.testdir({ file: 'text' })
  t.equal(String(await readIfThere(`${folder}/file`)), 'text')
  t.equal(await readIfThere(`${folder}/missing`), null)
  await t.rejects(readIfThere(folder), { code: 'EISDIR' })
  t.same([`${folder}/file`, `${folder}/missing`, folder].map(readOrEmpty), ['text', '', ''])
})

t.test('a stream may reach the bound, and is ended beyond it', async (t) => {
  const streamOf = (...texts: string[]) => Readable.from(texts.map((text) => Buffer.from(text)))
  const tooLarge = () => new Error('too large')
  t.equal(String(await readUpTo(streamOf('ab', 'cd'), 4, tooLarge)), 'abcd')
  const long = streamOf('ab', 'cde', 'f')
  await t.rejects(readUpTo(long, 4, tooLarge), { message: 'too large' })
  t.ok(long.destroyed)
})
