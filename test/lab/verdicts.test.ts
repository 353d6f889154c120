import t from 'tap'
import type { Contender } from './contender.ts'
import { constellation } from './contenders/constellation.ts'
import { failingForMs } from './invariants.ts'
import { coversPeriod, outageOf, servedForMs, type Visit } from './machines/visitor.ts'
import type { Played } from './play.ts'
import { verdictsOf } from './report.ts'
import type { Figures, Row } from './row.ts'
import { ROWS } from './rows/all.ts'
import { judge, tableText } from './table.ts'

/** One request each second: `.` is served, `x` gets a 502, and `t` finds no host. */
function visits(letters: string): Visit[] {
  return [...letters].map((letter, number) => ({
    method: 'GET',
    name: 'site',
    number,
    at: number * 1000,
    connectedAt: letter === 't' ? null : number * 1000,
    endedAt: number * 1000,
    result: { x: '502', t: 'timeout' }[letter] ?? '200',
  }))
}

t.test('an outage has a span of failures, and a silence of the address', async (t) => {
  t.same(outageOf(visits('..ttt.x..')), {
    asked: 9,
    failed: 4,
    spanMs: 4000,
    silenceMs: 4000,
    results: { timeout: 3, 502: 1 },
  })
  t.equal(outageOf(visits('.ttt')).silenceMs, 3000, 'a silence that has not ended')
})

t.test('the visitor fails for as long as failures follow each other closely', async (t) => {
  const forSeconds = (letters: string) => failingForMs(visits(letters), letters.length * 1000) / 1000
  t.equal(forSeconds('.....'), 0)
  t.equal(forSeconds('..xxxxx'), 5)
  t.equal(forSeconds('x.x.x.x.x.x.'), 12, 'every second request')
  t.equal(forSeconds('xxxx...xx'), 2, 'an earlier outage')
  t.equal(forSeconds('xxxxxxxxxxxx.....'), 0, 'one that has ended')
})

const ours = constellation('off')
const { findings: _, ...peer }: Contender = { ...ours, name: 'peer' }

function judged(name: string, results: Record<string, Partial<Played>>, isShort = false) {
  const played = Object.entries(results).map(
    ([who, some]) =>
      [who, { rounds: [], median: {}, named: [], violations: [], error: null, ...some }] as const,
  )
  return judge(ROWS.find((row) => row.name === name) as Row, new Map(played), [ours, peer], isShort)
}

t.test('only Constellation is held to targets and invariants', async (t) => {
  const problems = (played: Partial<Played>, isShort = false) =>
    judged('stop', { constellation: played, peer: { median: { failed: 9 }, violations: ['two'] } }, isShort)
      .problems
  t.same(problems({ median: { failed: 0 } }), { constellation: [] })
  t.same(problems({ median: { failed: 1 } }), { constellation: ['1 failed, but the target is: 0 failed'] })
  t.same(problems({ median: { failed: 0 }, violations: ['two'] }), { constellation: ['two'] })
  t.same(problems({ median: { failed: 0 }, error: 'stuck' }), { constellation: ['stuck'] })
  t.same(
    problems({ median: { failed: 9, errors: 0 } }, true),
    { constellation: [] },
    'timeouts in the short form',
  )
  t.match(problems({ median: { failed: 9, errors: 9 } }, true), { constellation: [/9 failed/] })
})

t.test(
  'the address has to move in two thirds of the time of the peer, or else of keepalived by its defaults',
  async (t) => {
    const out = (silenceMs: number): { median: Figures } => ({
      median: { failed: 40, spanMs: silenceMs - 1000, silenceMs },
    })
    const isMet = (results: Record<string, Partial<Played>>) =>
      judged('cable-holder', results).problems.constellation?.length === 0
    t.ok(isMet({ constellation: out(2000), peer: out(3100) }))
    t.notOk(isMet({ constellation: out(2100), peer: out(3100) }))
    t.ok(isMet({ constellation: out(2400) }))
    t.notOk(isMet({ constellation: out(2500) }))
    t.notOk(isMet({ constellation: out(2500), peer: { ...out(9000), error: 'stuck' } }))
  },
)

t.test(
  'a run that judges no time still fails each row with bad figures, and names what it excuses',
  async (t) => {
    const median = { failed: 99, errors: 99, flaps: 9, spanMs: 99_000, silenceMs: 99_000, answerMs: 99_000 }
    for (const { name } of ROWS) {
      const [strict, lenient] = [false, true].map((is) => judged(name, { constellation: { median } }, is))
      t.same(lenient.problems, strict.problems, name)
    }
    const out = (failed) => ({ median: { failed, errors: 0, spanMs: 0, silenceMs: 3000 } })
    const beside = (failed) => judged('cable-holder', { constellation: out(failed), peer: out(60) }, true)
    t.same(beside(59).problems, { constellation: [] })
    t.match(beside(59).excused, [/^cable-holder, constellation: 59 failed/])
    t.match(beside(61).problems, { constellation: [/61 failed/] }, 'worse than the peer')
  },
)

t.test('the address has to move sooner than that of the peer in each round', async (t) => {
  const out = (...times: number[]): Partial<Played> => {
    const rounds = times.map((silenceMs) => ({ failed: 9, errors: 0, spanMs: 0, silenceMs }))
    return { rounds, median: rounds[0] }
  }
  const results = { constellation: out(1900, 4600, 2700), peer: out(3500, 3500, 2800) }
  t.match(judged('cable-holder', results).problems, { constellation: [/^round 2: .*4\.6 s/] })
  t.match(judged('cable-holder', results, true), { problems: { constellation: [] }, excused: [/round 2/] })
  t.match(judged('cable-holder', { constellation: results.constellation }).problems, {
    constellation: [/^round 2/, /^round 3/],
  })
})

t.test('the table has a column for each contender, and the problems below it', async (t) => {
  const row = judged('cable', {
    constellation: { median: { asked: 200, failed: 4, spanMs: 300, silenceMs: 60, 'failed POSTs': 0 } },
    peer: { error: 'stuck' },
  })
  t.same(tableText([row], [ours, peer]).split('\n'), [
    '| event | constellation | peer | target | verdict |',
    '| --- | --- | --- | --- | --- |',
    '| cable of another host | 4 failed in 0.30 s | did not end | at most 3 failed | MISSED |',
    '',
    'cable, constellation: 4 failed in 0.30 s, but the target is: at most 3 failed',
    'cable, peer: stuck',
  ])
})

t.test('the visitor is served although one of the newest requests is still on its way', async (t) => {
  t.equal(servedForMs(visits('x......').toSpliced(5, 1)), 3000)
  t.equal(servedForMs(visits('.....').toSpliced(2, 1)), 1000, 'the missing request may still fail')
  t.ok(servedForMs(visits('.....x')) < 0)
})

t.test('a period is judged only once each of its requests has ended', async (t) => {
  const all = visits('.....')
  const covers = (ended) => coversPeriod(ended, all[1].at, all[3].at)
  t.ok(covers(all.toReversed()))
  for (const at of all.keys()) t.notOk(covers(all.toSpliced(at, 1)), `request ${at} is open`)
})

t.test('a missed time counts only where times are judged, and a run of nothing fails', async (t) => {
  const problems = (projects, judgesTimes) =>
    verdictsOf({ rows: [], certificates: [], rented: [], projects, judgesTimes }).flat()
  const scenes = [
    { what: 'a', error: 'lost' },
    { what: 'b', error: '16 s', isSlow: true },
  ]
  t.same(problems(scenes, true), ['a: lost', 'b: 16 s'])
  t.same(problems(scenes, false), ['a: lost'])
  t.same(problems([], false), ['no row and no scene was played'])
})
