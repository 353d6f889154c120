import t from 'tap'
import type { SourceSummary } from '../../../agent/features/sources/api/answers.ts'
import { originText, sourceStanding } from '../../../agent/ui/page/data/sources.ts'

const fetch = { isPending: false, error: null, node: 'n1', since: null }

function source(states: readonly string[], more: Partial<SourceSummary> = {}): SourceSummary {
  return {
    name: 'site',
    origin: { url: 'https://git.example/site', secret: null },
    everyMs: null,
    revision: { id: 'a', files: 1, bytes: 1, commit: null, at: '', by: 'n1', cause: 'fetch' },
    fetch,
    isRolledBack: false,
    hosts: states.map((state, i) => ({ node: `n${i}`, state, text: '', targets: [] })),
    text: '',
    usedBy: [],
    ...more,
  }
}

t.test('a source looks well only if each host that keeps copies has it', async (t) => {
  const cases: readonly (readonly [SourceSummary, string])[] = [
    [source(['current', 'off']), 'good current'],
    [source(['current', 'behind']), 'off behind'],
    [source(['behind', 'silent']), 'warn incomplete'],
    [source(['down', 'drifted']), 'warn drifted'],
    [source(['drifted', 'failed']), 'bad failed'],
    [source(['off']), 'warn no copies'],
    [source(['current'], { isRolledBack: true }), 'off rolled back'],
    [source(['current'], { fetch: { ...fetch, error: 'refused' } }), 'bad fetch fails'],
    [source(['behind'], { revision: null, fetch: { ...fetch, isPending: true } }), 'off fetching'],
  ]
  for (const [given, expected] of cases) t.equal(Object.values(sourceStanding(given)).join(' '), expected)
})

t.test('the schedule is told in its largest whole unit', async (t) => {
  t.strictSame(
    [null, 1500, 90_000, 60_000, 172_800_000].map(
      (everyMs) => originText(source([], { everyMs })).split(' · ')[1],
    ),
    ['on demand', 'every 1.5 seconds', 'every 90 seconds', 'every minute', 'every 2 days'],
  )
})
