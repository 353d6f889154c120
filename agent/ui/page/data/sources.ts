import { counted, joined, type StatusLabel, size } from './words.ts'

export interface Revision {
  readonly id: string
  readonly files: number
  readonly bytes: number
  readonly commit: string | null
  readonly at: string
  readonly by: string
  readonly cause: 'fetch' | 'push' | 'rollback'
}

/** A folder of `files sync`, or of a mount. */
export interface TargetReport {
  readonly folder: string
  readonly revision: string | null
  readonly error: string | null
  readonly drift: { readonly count: number; readonly paths: readonly string[] } | null
  readonly sync?: 'stopped' | 'silent'
}

export interface SourceSummary {
  readonly name: string
  readonly origin: {
    readonly url: string
    readonly ref?: string | null
    readonly path?: string | null
    readonly endpoint?: string | null
    readonly secret: string | null
  } | null
  readonly everyMs: number | null
  readonly revision: Revision | null
  readonly fetch: {
    readonly isPending: boolean
    readonly error: string | null
    readonly node: string | null
    readonly since: string | null
  } | null
  readonly isRolledBack: boolean
  readonly hosts: readonly {
    readonly node: string
    readonly state: string
    readonly text: string
    readonly targets: readonly TargetReport[]
  }[]
  readonly text: string
  readonly usedBy: readonly string[]
}

/** What the web UI reads of /api/v1/files. */
export interface SourceList {
  readonly sources: readonly SourceSummary[]
  readonly mayBeStale: boolean
}

/** What it reads of /api/v1/files/NAME. The last of `history` is the current revision. */
export interface SourceDetail extends SourceSummary {
  readonly history: readonly Revision[]
  readonly mayBeStale: boolean
}

/** What it reads of /api/v1/files/NAME/diff. */
export interface SourceDiff {
  readonly added: number
  readonly changed: number
  readonly removed: number
  readonly changes: readonly { readonly path: string; readonly change: string }[]
}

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
  const { url, endpoint, ref, path, secret } = origin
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
