import type { SourceRecords } from '../../../../providers/sources/records.ts'
import type { HostReport } from '../../../../providers/sources/source.ts'
import { Loop } from '../../../../runtime/loop.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { counted } from '../../../../runtime/words.ts'
import type { Host } from '../../../contract/host.ts'
import { type Finding, ok } from '../../../findings/finding.ts'
import type { SourceRoutesContext } from '../api/context.ts'

const summaryModule = onFirstUse<typeof import('../api/summary.ts')>(import.meta, '../api/summary.ts')

const rulesModule = onFirstUse<typeof import('./rules.ts')>(import.meta, './rules.ts')

/** What this host has of the sources. */
export interface OwnReports {
  of(name: string): HostReport
  /** Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void
}

type FindingsHost = Pick<Host, 'node' | 'findings' | 'clock' | 'isAccessOff' | 'run' | 'log'>

const ASK_MS = 10_000

/** Adds what is wrong with sources. @param own null if this host keeps no copies */
export function setUpFindings(
  host: FindingsHost,
  records: SourceRecords,
  own: OwnReports | null,
  askHosts: SourceRoutesContext['askHosts'],
): void {
  const { sources, fetches } = records
  host.findings.add({
    isShared: true,
    find: () =>
      [...sources.values.values()].flatMap((source) =>
        rulesModule().fetchFindings(
          source,
          fetches.values.get(source.name),
          host.clock.wall(),
          host.isAccessOff(),
        ),
      ),
    summaries: () =>
      sources.values.size === 0 ? [] : [ok('sources', counted(sources.values.size, 'source'))],
    onChange: (listener) => records.onChange(listener),
  })
  if (own !== null) addOwnFindings(host, records, own, askHosts)
}

function addOwnFindings(
  host: FindingsHost,
  records: SourceRecords,
  own: OwnReports,
  askHosts: SourceRoutesContext['askHosts'],
): void {
  const { node, clock, log } = host
  let states = new Map<string, { readonly state: string; readonly sinceMs: number }>()
  /** The revisions that no host had when they were last asked, by source. */
  let lost = new Map<string, string | undefined>()
  let askedMs = Number.NEGATIVE_INFINITY
  const find = (): readonly Finding[] => {
    const [before, nowMs] = [states, clock.now()]
    states = new Map()
    return [...records.sources.values].flatMap(([name, source]) => {
      const lastedMs = (key: string, value: unknown): number => {
        const [state, known] = [JSON.stringify(value), before.get(`${name} ${key}`)]
        const sinceMs = known?.state === state ? known.sinceMs : nowMs
        states.set(`${name} ${key}`, { state, sinceMs })
        return nowMs - sinceMs
      }
      const facts = {
        node,
        report: own.of(name),
        isLost: lost.get(name) === source.revisions.at(-1)?.id,
        lastedMs,
      }
      return rulesModule().copyFindings(source, facts, host.isAccessOff())
    })
  }
  // A finding may send nothing, so this asks the others, and only while this host cannot copy.
  const step = async (signal: AbortSignal): Promise<number> => {
    // It notes since when things are amiss, also while nobody looks.
    find()
    const failing = [...records.sources.values.values()].filter(({ name }) => own.of(name).error !== null)
    if (failing.length === 0) return Number.POSITIVE_INFINITY
    if (clock.now() < askedMs + ASK_MS) return askedMs + ASK_MS - clock.now()
    askedMs = clock.now()
    const answers = await askHosts(
      failing.map(({ name }) => name),
      signal,
    )
    const nowhere = failing.filter((source) =>
      summaryModule().isLost(
        source,
        answers.map((answer) => summaryModule().hostStateOf(source, answer)),
      ),
    )
    lost = new Map(nowhere.map(({ name, revisions }) => [name, revisions.at(-1)?.id]))
    return ASK_MS
  }
  const loop = new Loop(
    { retryMs: ASK_MS },
    {
      step,
      watch: (wake) => [records.onChange(wake), own.onChange(wake)],
      failed: (err) => log.debug({ err }, 'cannot look at the copies of sources'),
      timers: clock,
    },
  )
  host.run('the findings of sources', { start: async () => loop.start(), stop: () => loop.stop() })
  host.findings.add({ find, onChange: (listener) => own.onChange(listener) })
}
