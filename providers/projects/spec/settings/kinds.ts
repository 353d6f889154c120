import { DurationError, formatGoDuration, parseGoDuration } from '../../../../runtime/duration.ts'
import { ResticError } from '../../../restic/errors.ts'
import type { Retention } from '../../../restic/snapshot.ts'
import { parseTarget } from '../../../restic/target.ts'
import { abbreviationProblem, NAME_A_PLACE, timeZoneNamed } from '../../../schedules/time-zone.ts'
import { selectorOf } from '../../model/data-keys.ts'
import { MIDDLEWARE_ENTRY, PROJECT_ADDRESS } from '../../model/labels.ts'
import { COPIES_MAX, parseCopies, parseHosts } from '../../model/placement-text.ts'
import { parseRanges } from '../../model/ports/ranges.ts'
import type { HostSelector, Placement } from '../../model/project.ts'
import type { Standby } from '../../model/standby.ts'
import { tidy } from '../mounts.ts'
import { type DomainSpec, parseDomain } from './domain.ts'
import { readWindow } from './window.ts'

/** A setting's value in the form in which it is written to a YAML file. */
export type Printed = string | number | boolean | readonly string[]

/** A part of a JSON Schema. */
export type JsonSchema = Readonly<Record<string, unknown>>

/** How one type of setting value is parsed from a flag or Compose file, written to YAML, and described in the JSON Schema for editors. */
export interface Kind<Value> {
  /** Parses a setting's value. @param timeZone the zone for a time that names none @throws BadValue */
  parse(text: string, timeZone?: string): Value
  print(value: Value): Printed
  /** The value's JSON Schema. It accepts all that `parse` accepts, and rejects as much of the rest as a pattern can. */
  readonly schema: JsonSchema
  /** In a Compose file, this value may be a YAML list instead of a comma-separated text. */
  readonly joinsLists?: true
}

/** The error for an invalid setting. It says what to write instead, and never repeats the value, which may be a misplaced password. */
export class BadValue extends Error {
  override readonly name = 'BadValue'
}

/** A time of day. Its time zone is absent only if it comes from a CLI flag that named none. */
export interface TimeOfDay {
  readonly hour: number
  readonly minute: number
  readonly timeZone?: string
}

const DAY_MS = 86_400_000
const CPU_MAX = 100_000
const UNITS_MS: Readonly<Record<string, number>> = { w: 7 * DAY_MS, d: DAY_MS, h: 3_600_000, m: 60_000 }
const PERIODS: readonly (keyof Retention)[] = ['hourly', 'daily', 'weekly', 'monthly', 'yearly']
const YES_OR_NO = /^(?:([Tt]rue|TRUE|[Yy]es|YES|[Oo]n|ON)|[Ff]alse|FALSE|[Nn]o|NO|[Oo]ff|OFF)$/
const HOUR_AND_MINUTE = /^([01]?\d|2[0-3]):([0-5]\d)(?: +(\S+))?$/
const COUNT_AND_UNIT = /^(?:never|(\d+)([mhdw]))$/
const HOST = /^[\w.-]+$/

export const TEXT = textLike(/\S/, 'It must not be empty.')

export const SECRET_NAME = textLike(
  /^\w[\w.-]{0,127}$/,
  'It must be the name of a secret, not its value; store that with `sudo constellation secrets set NAME`.',
)

/** A setting's value that names a Traefik middleware, as `NAME` or `DOMAIN=NAME`, like an entry of `Routing.middlewares`. */
export const MIDDLEWARE = textLike(
  MIDDLEWARE_ENTRY,
  'It must be the name of one middleware, or DOMAIN=NAME with the domain in lower case.',
)

export const HOST_ADDRESS = textLike(
  PROJECT_ADDRESS,
  'It must be an unused IPv4 address of the local network without a prefix length, such as 192.168.1.53.',
)

export const SWITCH: Kind<boolean> = {
  parse: (text) => (YES_OR_NO.exec(text.toLowerCase()) ?? bad('It must be true or false.'))[1] !== undefined,
  print: (value) => value,
  schema: { anyOf: [{ type: 'boolean' }, matching(YES_OR_NO)] },
}

export const DOMAIN: Kind<DomainSpec> = {
  parse: (text) =>
    text.includes(',')
      ? bad('Write a list, such as [a.example.com, b.example.com].')
      : valid(parseDomain(text)),
  print: ({ name, service, port }) =>
    [name, [service, port].filter(Boolean).join(':')].filter(Boolean).join('='),
  schema: matching(/^[^*,=]+\.[^*,=]+(=[\w.:-]+)?$/),
}

export const HOSTS: Kind<HostSelector> = {
  parse: (text) => valid(parseHosts(text)),
  print(on) {
    if (on.kind === 'any' || on.kind === 'all') return on.kind
    return on.kind === 'nodes'
      ? on.nodes
      : Object.entries(on.meta).map(([key, text]) => `meta.${key}=${text}`)
  },
  schema: TEXT.schema,
  joinsLists: true,
}

export const COPIES: Kind<Placement['copies']> = {
  parse: (text) => valid(parseCopies(text)),
  print: ({ min, max }) => (min === max ? min : `${min}..${max}`),
  schema: { anyOf: [{ type: 'integer', minimum: 1, maximum: COPIES_MAX }, matching(/^\d+(\.\.\d+)?$/)] },
}

export const CPU: Kind<number> = {
  parse(text) {
    const percent = Number(/^(\d+)%?$/.exec(text)?.[1])
    return percent >= 1 && percent <= CPU_MAX ? percent : bad(`It must be a whole number 1-${CPU_MAX}.`)
  },
  print: (value) => value,
  schema: { anyOf: [{ type: 'integer', minimum: 1, maximum: CPU_MAX }, matching(/^\d+%?$/)] },
}

/** The value of the `standby` setting: true, false, or the name of the standby host. */
export const STANDBY: Kind<boolean | string> = {
  parse(text) {
    if (YES_OR_NO.test(text.toLowerCase())) return SWITCH.parse(text)
    return HOST.test(text) ? text : bad('It must be true, false or the name of a host.')
  },
  print: (value) => value,
  schema: { anyOf: [{ type: 'boolean' }, matching(HOST)] },
}

export const ABSOLUTE_PATH: Kind<string> = {
  parse: (text) => (text.startsWith('/') ? tidy(text) : bad('It must be an absolute path.')),
  print: String,
  schema: matching(/^\//),
}

/** The value of the `forward` setting: the published ports that the floating address forwards, as in `Project.forward`. */
export const FORWARDED_PORTS: Kind<readonly string[]> = {
  parse(text) {
    const entries = [...new Set(text.split(',').map((entry) => entry.trim()))]
    const isValid = (entry: string): boolean => {
      const [, first, last = first] = /^([1-9]\d*)(?:-([1-9]\d*))?(?:\/(?:tcp|udp))?$/.exec(entry) ?? []
      return entry === 'auto' || (Number(first) <= Number(last) && Number(last) <= 65_535)
    }
    return /^(all|none)$/.test(text) || entries.every(isValid)
      ? entries
      : bad('It must be all, none, auto, or a list of published ports such as auto,25,53/udp.')
  },
  print: (entries) => entries.join(),
  schema: {
    anyOf: [{ type: 'integer', minimum: 1, maximum: 65_535 }, matching(/^(all|none| *(auto|\d).*)$/)],
  },
  joinsLists: true,
}

/** A port of the host or a range of them, in the form that `parseRanges` reads. */
export const HOST_PORT: Kind<string> = {
  parse: (text) =>
    parseRanges(text).length > 0
      ? text
      : bad('It must be one port of the host or a range, such as 9443, 53/udp or 6000-6010.'),
  print: (text) => (/^\d+$/.test(text) ? Number(text) : text),
  schema: {
    anyOf: [{ type: 'integer', minimum: 1, maximum: 65_535 }, matching(/^\d+(-\d+)?(\/(tcp|udp))?$/)],
  },
}

const MOUNT_SOURCE = /^(\.?\/|\.$|\w[\w.-]*$)/

/** A setting's value that names a volume, a bind-mounted path or a folder above one, in the form that `selectorOf` returns. */
export const DATA_ITEM: Kind<string> = {
  parse(text) {
    if (!MOUNT_SOURCE.test(text))
      return bad('It must be an absolute path, ./FOLDER, or the name of a volume.')
    return text.startsWith('.') ? selectorOf(`folder:${tidy(text)}`) : tidy(text)
  },
  print: String,
  schema: matching(MOUNT_SOURCE),
}

export const TAKEOVER: Kind<Standby['takeover']> = {
  parse: (text) => (text === 'auto' || text === 'manual' ? text : bad('It must be auto or manual.')),
  print: String,
  schema: { enum: ['auto', 'manual'] },
}

/** A setting's time limit, such as `1m30s`, parsed into milliseconds. */
export const TIME_LIMIT: Kind<number> = {
  parse(text) {
    try {
      const ms = parseGoDuration(text)
      if (ms >= 1000 && ms <= DAY_MS) return Math.round(ms)
    } catch (error) {
      if (!(error instanceof DurationError)) throw error
    }
    return bad('It must be a duration 1s-24h, such as 15s or 1m30s.')
  },
  print: (ms) => formatGoDuration(ms).replace(/(?<=[hm])0[ms]/g, ''),
  schema: matching(/^([\d.]+(ms|s|m|h))+$/),
}

export const TIME_ZONE: Kind<string> = {
  parse(text) {
    const zone = timeZoneNamed(text) ?? bad('There is no such time zone; write one such as Europe/Berlin.')
    return abbreviationProblem(zone) === null
      ? zone
      : bad(`An abbreviation can mean several time zones; ${NAME_A_PLACE}.`)
  },
  print: String,
  schema: TEXT.schema,
}

/** The time window for automatic updates, normalised like `WrittenWindow.text`: `sun 03:00-05:00 UTC`. */
export const WINDOW: Kind<string> = {
  parse: (text, timeZone) => valid(readWindow(text, timeZone)).text,
  print: String,
  schema: matching(/^([A-Za-z,-]+ +)?\d\d?:\d\d-\d\d?:\d\d( +\S+)?$/),
}

export const TIME_OF_DAY: Kind<TimeOfDay> = {
  parse(text, timeZone) {
    const [, hour, minute, zone = timeZone] =
      HOUR_AND_MINUTE.exec(text) ?? bad('It must be a time of day such as 03:00 or "03:00 Europe/Berlin".')
    return { hour: Number(hour), minute: Number(minute), ...(zone && { timeZone: TIME_ZONE.parse(zone) }) }
  },
  print: ({ hour, minute, timeZone = '' }) =>
    `${[hour, minute].map((each) => String(each).padStart(2, '0')).join(':')} ${timeZone}`.trim(),
  schema: matching(HOUR_AND_MINUTE),
}

/** A backup target (a host, path, S3 bucket or SFTP server), normalised like `ParsedTarget.address`. */
export const TARGET: Kind<string> = {
  parse(text) {
    try {
      return parseTarget(text).address
    } catch (error) {
      if (!(error instanceof ResticError)) throw error
      return bad(error.message)
    }
  },
  print: String,
  schema: TEXT.schema,
}

/** A setting's interval, such as `6h`, parsed into milliseconds, or `never`. */
export const INTERVAL: Kind<number | 'never'> = {
  parse(text) {
    if (text === 'never') return text
    const [, count, unit = ''] = COUNT_AND_UNIT.exec(text) ?? []
    const ms = Number(count) * (UNITS_MS[unit] ?? 0)
    if (ms > 0 && ms <= 366 * DAY_MS) return ms
    return bad('It must be never, or an interval up to a year such as 30m, 6h, 1d or 1w.')
  },
  print(ms) {
    if (ms === 'never') return ms
    const [unit, unitMs] = Object.entries(UNITS_MS).find(([, each]) => ms % each === 0) ?? ['m', 60_000]
    return `${Math.ceil(ms / unitMs)}${unit}`
  },
  schema: matching(COUNT_AND_UNIT),
}

export const RETENTION: Kind<Retention> = {
  parse(text) {
    const keep: Partial<Record<keyof Retention, number>> = {}
    for (const part of text.split(',')) {
      const [, count, unit] = /^([1-9]\d{0,3})([hdwmy])$/.exec(part.trim()) ?? []
      const period = PERIODS.find(([initial]) => initial === unit)
      if (period === undefined || period in keep)
        bad('It must be a list such as 48h,7d,4w,6m,2y, with each unit at most once.')
      keep[period] = Number(count)
    }
    return keep
  },
  print: (keep) => PERIODS.flatMap((period) => (keep[period] ? `${keep[period]}${period[0]}` : [])).join(),
  schema: matching(/^\d+[hdwmy]( *, *\d+[hdwmy])*$/),
  joinsLists: true,
}

function textLike(pattern: RegExp, otherwise: string): Kind<string> {
  return {
    parse: (text) => (pattern.test(text) ? text : bad(otherwise)),
    print: String,
    schema: matching(pattern),
  }
}

function matching({ source }: RegExp): JsonSchema {
  return { type: 'string', pattern: source }
}

function valid<Value extends object>(parsed: Value | string): Value {
  return typeof parsed === 'string' ? bad(parsed) : parsed
}

function bad(sentence: string): never {
  throw new BadValue(sentence)
}
