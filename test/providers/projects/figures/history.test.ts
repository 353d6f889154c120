import t from 'tap'
import { areRows, FigureHistory, SUBJECTS_MAX } from '../../../../providers/projects/figures/history.ts'
import { Series, STEP_MS, STEPS } from '../../../../providers/projects/figures/series.ts'
import { inTurns } from '../../../../runtime/steps.ts'

const WEB = { project: 'shop', kind: 'service', name: 'web' } as const
const NOW_MS = 1000 * STEP_MS
const rowsOf = (history: FigureHistory, nowMs = NOW_MS) =>
  inTurns(history.rows({ project: null, lastStep: 1000, count: STEPS }, nowMs))

t.test('a series aggregates each step, keeps gaps, and drops what is older than a day', async (t) => {
  for (const [how, point, hour] of [
    ['mean', 3, 4],
    ['peak', 4, 5],
    ['sum', 6, 11],
  ] as const) {
    const series = new Series(how)
    for (const [step, value] of [
      [1000, 4],
      [1000, 2],
      [1002, 5],
    ] as const)
      series.add(step, value)
    t.strictSame(series.points(1003).slice(-5), [null, point, null, 5, null], how)
    t.strictSame(series.points(1003, 24).slice(-2), [null, hour])
    series.add(1001, 7)
    t.strictSame(series.points(1002).slice(-3), [point, 7, null], 'the clock is set back')
    series.add(1000 + STEPS, 1)
    t.strictSame(series.points(1000 + STEPS).filter(Boolean), [7, 1])
    series.add(5000, 9)
    t.strictSame(series.points(5000).filter(Boolean), [9])
  }
})

t.test(
  'present values end with their container or with the samples, while counts stay and are restored',
  async (t) => {
    const history = new FigureHistory()
    history.add(WEB, { restarts: 2 }, NOW_MS - 143 * STEP_MS)
    history.addAll('service', [[WEB, { memoryBytes: 7, restarts: 0 }]], NOW_MS)
    t.strictSame((await rowsOf(history))[0]?.values, { memoryBytes: 7, restarts: 2 })
    t.strictSame((await rowsOf(history, NOW_MS + STEP_MS))[0]?.values, { restarts: 2 })
    history.addAll('service', [], NOW_MS)
    const [rows, restored] = [await rowsOf(history), new FigureHistory()]
    await inTurns(restored.restore(JSON.parse(JSON.stringify(rows)), 1000))
    t.strictSame(await rowsOf(restored), rows)
    t.strictSame([areRows(rows, STEPS), areRows(rows, 24)], [true, false])
  },
)

t.test('subjects are bounded, and go with their project or after a day', async (t) => {
  const history = new FigureHistory()
  history.add({ ...WEB, project: 'wiki' }, { restarts: 1 }, NOW_MS)
  for (let at = 0; at < SUBJECTS_MAX; at++) history.add({ ...WEB, name: String(at) }, { restarts: 1 }, NOW_MS)
  t.equal((await rowsOf(history)).length, SUBJECTS_MAX)
  history.prune(new Set(['wiki']), NOW_MS)
  t.match(await rowsOf(history), [{ project: 'wiki' }])
  history.prune(new Set(['wiki']), NOW_MS + STEPS * STEP_MS)
  t.strictSame(await rowsOf(history), [])
})
