/* The settings in the file: how the tester edits an export, and what a deploy of that must do. */

import { isDeepStrictEqual } from 'node:util'
import { type Violation, violation } from './oracle.ts'

interface BackupEntry {
  readonly to: string
  readonly keep?: string
}

/** What `projects export --json` has below `x-constellation`. */
export interface Key {
  readonly deploy: {
    readonly [line: string]: unknown
    readonly backup?: BackupEntry | readonly BackupEntry[]
  }
  readonly services?: Readonly<Record<string, Readonly<Record<string, unknown>>>>
}

/** One deploy of a key, with the exports before and after it. */
export interface KeyDeploy {
  readonly before: Key
  readonly written: Key
  readonly after: Key
  readonly isDone: boolean
  readonly isConfirmed: boolean
  /** What there was to lose. */
  readonly had: { readonly snapshots: boolean; readonly backups: boolean }
}

const SHORT_RETENTION = '2d'

/** Returns a key after an edit, or null if that does not apply. @param paths the absolute paths that the project mounts */
export function editedKey(key: Key, edit: string, target: string, paths: readonly string[]): Key | null {
  const withLines = (lines: object): Key => ({ ...key, deploy: { ...key.deploy, ...lines } })
  const entries = entriesOf(key)
  switch (edit) {
    case 'standby':
      return hasStandby(key) ? null : withLines({ standby: true, standby_include: paths })
    case 'no-standby':
      return hasStandby(key)
        ? without(key, ['standby', 'standby_include', 'takeover', 'confirm_writes'])
        : null
    case 'backup':
      return entries.length > 0
        ? null
        : withLines({ backup: { to: target, every: 'never', verify_every: 'never' } })
    case 'no-backup':
      return entries.length > 0 ? without(key, ['backup']) : null
    case 'keep-less':
      return entries.length > 0
        ? withLines({ backup: entries.map((each) => ({ ...each, keep: SHORT_RETENTION })) })
        : null
    default:
      throw new Error(`"${edit}" is no edit of the settings`)
  }
}

/** Judges a deploy of a key by the rule `file`. */
export function judgeKey({ before, written, after, isDone, isConfirmed, had }: KeyDeploy): Violation[] {
  const keepsLess = (key: Key): boolean => entriesOf(key).some(({ keep }) => keep === SHORT_RETENTION)
  const essence = (key: Key): unknown => [hasStandby(key), keepsLess(key), targetsOf(key)]
  const hasLost =
    (had.snapshots && hasStandby(before) && !hasStandby(after)) ||
    (had.backups && !keepsLess(before) && keepsLess(after))
  const faults = {
    changed: isDeepStrictEqual(written, before) && !isDeepStrictEqual(after, before),
    unconfirmed: hasLost && !isConfirmed,
    ignored: isDone && !isDeepStrictEqual(essence(after), essence(written)),
  }
  const text = `the deploy of ${JSON.stringify(written)} has turned ${JSON.stringify(before)} into ${JSON.stringify(after)}`
  return Object.entries(faults).flatMap(([kind, isFound]) => (isFound ? violation('file', kind, text) : []))
}

/** The addresses of the backup targets. */
export function targetsOf(key: Key): string[] {
  return entriesOf(key).map(({ to }) => to)
}

function entriesOf({ deploy }: Key): readonly BackupEntry[] {
  return [deploy.backup ?? []].flat()
}

function hasStandby({ deploy, services = {} }: Key): boolean {
  return [deploy, ...Object.values(services)].some(({ standby }) => standby)
}

function without(key: Key, lines: readonly string[]): Key {
  return JSON.parse(JSON.stringify(key, (name, value) => (lines.includes(name) ? undefined : value)))
}
