import { composeMessage } from '../../../consensus/raft/outgoing.ts'
import type { Entry, Message, MessageType } from '../../../consensus/raft/types.ts'
import { AppendPacer } from '../../../consensus/replica/append-pacer.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'

const ENTRY: Entry = { index: 1, term: 1, type: 'normal', data: new Uint8Array() }

function fixture() {
  const clock = { time: 0, now: (): number => clock.time }
  const pacer = new AppendPacer(clock, () => true)
  const sent: string[] = []
  const pass = (to: string, commit: number, entries: Entry[] = [], type: MessageType = 'append'): void =>
    pacer.pass(composeMessage(type, 'a', to, 1, { commit, entries }), () => sent.push(`${to}${commit}`))
  return { clock, sent, pass }
}

t.test('the news of a single write leaves at once, for every follower', async (t) => {
  const { clock, sent, pass } = fixture()
  for (const commit of [1, 2]) {
    clock.time += 100
    pass('b', commit)
    pass('c', commit)
  }
  t.same(sent, ['b1', 'c1', 'b2', 'c2'])
})

t.test(
  'among many writes the next append carries the news, and the last news leaves by itself',
  async (t) => {
    const { sent, pass } = fixture()
    pass('b', 1)
    pass('b', 2)
    pass('c', 2)
    t.same(sent, ['b1'])
    pass('b', 2, [ENTRY])
    await until(() => sent.includes('c2'), { why: 'the news that no append carried leaves' })
    t.same(sent, ['b1', 'b2', 'c2'])
  },
)

t.test('no other message overtakes the news', async (t) => {
  const { sent, pass } = fixture()
  pass('b', 1)
  pass('b', 2)
  pass('b', 0, [], 'timeoutNow')
  t.same(sent, ['b1', 'b2', 'b0'])
})

/** Only b is awaited. Entry 1 has just left for both followers. */
function series() {
  const clock = { time: 0, now: (): number => clock.time }
  const pacer = new AppendPacer(clock, (follower) => follower === 'b')
  const sent: Message[] = []
  const append = (index: number, { term = 1, bytes = 1 } = {}): void => {
    const entries = [{ ...ENTRY, index, term, data: new Uint8Array(bytes) }]
    const fields = { index: index - 1, logTerm: 1, commit: index - 1, entries }
    for (const to of ['b', 'c'])
      pacer.pass(composeMessage('append', 'a', to, term, fields), (paced) => sent.push(paced))
  }
  const indexesTo = (follower: string): number[][] =>
    sent.filter(({ to }) => to === follower).map(({ entries }) => entries.map(({ index }) => index))
  append(1)
  return { clock, sent, append, indexesTo }
}

t.test('a follower that nobody waits for receives the entries of 5 ms in one append', async (t) => {
  const { clock, sent, append, indexesTo } = series()
  for (const index of [2, 3, 4, 5]) {
    clock.time += 2
    append(index)
  }
  t.same(indexesTo('b'), [[1], [2], [3], [4], [5]])
  t.same(indexesTo('c'), [[1], [2, 3, 4]])
  t.has(
    sent.findLast(({ to }) => to === 'c'),
    { index: 1, commit: 3 },
  )
  await until(() => indexesTo('c').length === 3, { why: 'the last entry leaves by itself' })
})

t.test('appends are not joined over a gap or across terms', async (t) => {
  const { append, indexesTo } = series()
  append(2)
  append(4)
  append(5, { term: 2 })
  t.same(indexesTo('c'), [[1], [2], [4]])
})

t.test('many bytes are not held', async (t) => {
  const { append, indexesTo } = series()
  for (const index of [2, 3, 4]) append(index, { bytes: 30_000 })
  append(5, { bytes: 500_000 })
  t.same(indexesTo('c'), [[1], [2, 3], [4], [5]])
})
