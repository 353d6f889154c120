import type { Revision, TargetReport } from '../../../../providers/sources/source.ts'
import type { SourceSummary } from '../../../features/sources/api/answers.ts'
import { counted, joined, type StatusLabel, size } from './words.ts'

/** By the state of a host. Any other is on its way, or out on purpose. */
const TONES: Readonly<Record<string, StatusLabel['tone']>> = {
  current: 'good',
  drifted: 'warn',
  stopped: 'warn',
  silent: 'warn',
  older: 'warn',
  down: 'warn',
  failed: 'bad',
}
const UNITS = { day: 86_400_000, hour: 3_600_000, minute: 60_000 }

export function hostStanding(state: string): StatusLabel {
  return { tone: TONES[state] ?? 'off', word: state }
}

/** The worst that can be said of a source. */
export function sourceStanding({ fetch, revision, hosts, isRolledBack }: SourceSummary): StatusLabel {
  const has = (...states: string[]) => hosts.some(({ state }) => states.includes(state))
  if (fetch?.error) return { tone: 'bad', word: 'fetch fails' }
  if (revision === null) return { tone: 'off', word: fetch?.isPending ? 'fetching' : 'empty' }
  if (has('failed')) return hostStanding('failed')
  if (has('drifted')) return hostStanding('drifted')
  if (has('stopped')) return { tone: 'warn', word: 'sync stopped' }
  if (has('down', 'silent', 'older')) return { tone: 'warn', word: 'incomplete' }
  if (has('behind')) return hostStanding('behind')
  if (!has('current')) return { tone: 'warn', word: 'no copies' }
  return isRolledBack ? { tone: 'off', word: 'rolled back' } : hostStanding('current')
}

export function targetStanding(
  { revision, error, drift, sync }: TargetReport,
  wanted: Revision | null,
): StatusLabel {
  if (error !== null) return hostStanding('failed')
  if (sync === 'stopped') return hostStanding('stopped')
  return hostStanding(revision !== wanted?.id ? 'behind' : drift?.count ? 'drifted' : 'current')
}

/** Such as "https://git.example/site.git · main · folder public · every minute". */
export function originText({ origin, everyMs }: SourceSummary): string {
  if (origin === null) return 'a pushed folder'
  const { url, endpoint, ref, path, secret } = { endpoint: null, ref: null, path: null, ...origin }
  return joined([
    url,
    endpoint && `at ${endpoint}`,
    ref,
    path && `folder ${path}`,
    secret && `with the secret ${secret}`,
    everyMs === null ? 'on demand' : `every ${periodText(everyMs)}`,
  ])
}

function periodText(ms: number): string {
  const [unit, unitMs] = Object.entries(UNITS).find(([, each]) => ms % each === 0) ?? ['second', 1000]
  return ms === unitMs ? unit : counted(ms / unitMs, unit)
}

export function revisionText({ commit, files, bytes }: Revision): string {
  return joined([commit && `commit ${short(commit)}`, counted(files, 'file'), size(bytes)])
}

/** An id or a commit as people see it. */
export function short(id: string): string {
  return id.slice(0, 7)
}

/** A path in which what is invisible, or turns the text around, is spelt out. */
export function pathText(path: string): string {
  return path.replace(/[\p{Cc}\p{Cf}]/gu, (each) => `\\u{${each.codePointAt(0)?.toString(16)}}`)
}
