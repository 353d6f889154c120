import { formatHostPort, type HostPort } from '../../discovery/host-port.ts'
import type { ConfigProblem } from './errors.ts'
import { fromTexts, parseText } from './texts.ts'
import type { KnownSetting } from './types.ts'
import type { ScalarKind } from './values.ts'

/** The value of a setting as JSON, in the form of the YAML file: "1m" and not 60000. Null for a setting without a value. */
export function toWritten({ kind }: KnownSetting, value: unknown): unknown {
  if (value === null || value === undefined) return null
  if (kind.shape === 'scalar') return writeScalar(kind, value)
  if (kind.shape === 'list') return (value as unknown[]).map((item) => writeScalar(kind.item, item))
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(entries.map(([key, entry]) => [key, writeScalar(kind.value, entry)]))
}

function writeScalar(kind: ScalarKind<unknown>, value: unknown): unknown {
  if (kind.toText !== undefined) return kind.toText(value)
  return typeof value === 'object' && value !== null && 'port' in value
    ? formatHostPort(value as HostPort)
    : value
}

/**
 * Reads what `toWritten` wrote, or text as in the environment. Adds to `problems` what is wrong; the result counts only if
 * nothing was added.
 */
export function fromWritten(setting: KnownSetting, written: unknown, problems: ConfigProblem[]): unknown {
  const { path, kind } = setting
  const place = { where: null, key: path }
  const refuse = (what: string): void => void problems.push({ ...place, what, allowed: kind.allowed })
  const read = (scalar: ScalarKind<unknown>, value: unknown): unknown =>
    typeof value === 'object'
      ? refuse('needs a single value')
      : parseText(scalar, String(value), place, problems)
  if (kind.shape === 'scalar') return read(kind, written)
  if (written === '') return kind.shape === 'list' ? [] : {}
  const isText = typeof written !== 'object'
  if (!isText && (written === null || Array.isArray(written) !== (kind.shape === 'list')))
    return refuse(`needs a ${kind.shape === 'list' ? 'list' : 'mapping'}`)
  const count = (isText ? String(written).split(',') : Object.keys(written as object)).length
  if (kind.shape === 'map' && count > kind.entriesMax) return refuse(`has ${count} entries`)
  if (isText) return fromTexts(setting, null, [String(written)], problems)
  if (kind.shape === 'list') return (written as unknown[]).map((item) => read(kind.item, item))
  const entries = Object.entries(written as object)
  return Object.fromEntries(entries.map(([key, value]) => [read(kind.key, key), read(kind.value, value)]))
}
