import { isIPv6 } from 'node:net'
import { domainToASCII } from 'node:url'
import { type HostPort, hostOf } from '../../discovery/host-port.ts'
import { parseGoDuration } from '../../runtime/duration.ts'
import { suggest } from '../../runtime/suggest.ts'
import { durationText, readDuration } from './duration-text.ts'
import { isWildcard, parseHostPort, parseTarget } from './host-port.ts'

/**
 * Reads one value from text (environment, flag) or from a YAML scalar, which comes with its text in the file. Both throw an Error whose
 * message completes `VALUE …`.
 */
export interface ScalarKind<T> {
  readonly shape: 'scalar'
  /** Completes "allowed: …". */
  readonly allowed: string
  fromText(text: string): T
  fromYaml(value: unknown, source: string): T
  /** Writes a value so that `fromText` reads it. Plain values and addresses need none. */
  toText?(value: T): string
}

/** Several values: a YAML sequence, or text separated by commas. */
export interface ListKind<T> {
  readonly shape: 'list'
  readonly allowed: string
  readonly item: ScalarKind<T>
}

/** Named values: a YAML mapping, or text of the form `a=x,b=y`. */
export interface MapKind<T> {
  readonly shape: 'map'
  readonly allowed: string
  readonly entriesMax: number
  readonly key: ScalarKind<string>
  readonly value: ScalarKind<T>
}

/** The default port of the mesh. */
export const MESH_PORT = 7946

/** What people write for on and off (YAML 1.1 has all of them). */
const SWITCHES: ReadonlyMap<string, boolean> = new Map([
  ...['true', 'yes', 'on', 'y', '1'].map((word) => [word, true] as const),
  ...['false', 'no', 'off', 'n', '0'].map((word) => [word, false] as const),
])

/** How the value of a setting is written and read. */
export type ValueKind = ScalarKind<unknown> | ListKind<unknown> | MapKind<unknown>

/** Text that `parse` accepts. Numbers and booleans of YAML count as they were typed, so that 010 and 1.10 lose nothing. */
export function text<T>(allowed: string, parse: (text: string) => T): ScalarKind<T> {
  return {
    shape: 'scalar',
    allowed,
    fromText: parse,
    fromYaml(value, source) {
      if (typeof value === 'string') return parse(value)
      if (typeof value === 'number' || typeof value === 'boolean') return parse(source)
      throw new Error('is not text')
    },
  }
}

/** Text that matches `form`. `complaint` completes `VALUE …` for any other. */
export function shaped(allowed: string, form: RegExp, complaint = 'has the wrong form'): ScalarKind<string> {
  return text(allowed, (value) => {
    if (!form.test(value)) throw new Error(complaint)
    return value
  })
}

/** A whole number within bounds, both included. */
export function integer(min: number, max: number): ScalarKind<number> {
  return number(`a whole number ${min}–${max}`, (value) => {
    if (value < min || value > max) throw new Error('is out of range')
    return value
  })
}

/** A whole number that `check` accepts, in YAML also in quotes. */
function number<T extends number>(allowed: string, check: (value: number) => T): ScalarKind<T> {
  const fromText = (value: string): T => {
    if (!/^-?\d+$/.test(value)) throw new Error('is not a whole number')
    return check(Number(value))
  }
  return {
    shape: 'scalar',
    allowed,
    fromText,
    fromYaml(value) {
      if (typeof value === 'string') return fromText(value)
      if (!Number.isInteger(value)) throw new Error('is not a whole number')
      return check(value as number)
    },
  }
}

/** A duration as Go writes it, read as milliseconds. The bounds have the same form and are included. */
export function duration(min: string, max: string): ScalarKind<number> {
  const isInRange = (ms: number) => ms >= parseGoDuration(min) && ms <= parseGoDuration(max)
  const kind = text(`a duration ${min}-${max} such as "30m" or "1h30m"`, (value) => {
    const ms = readDuration(value, isInRange)
    if (!isInRange(ms)) throw new Error('is out of range')
    return ms
  })
  return { ...kind, toText: durationText }
}

/** `true` or `false`, in any case. */
export function flag(): ScalarKind<boolean> {
  return text('true, false', (value) => {
    const word = value.toLowerCase()
    if (word === 'true' || word === 'false') return word === 'true'
    const meant = SWITCHES.get(word)
    throw new Error(`is not true or false${meant === undefined ? '' : `; write ${meant}`}`)
  })
}

/** One word of a fixed set. */
export function oneOf<const T extends string>(words: readonly T[]): ScalarKind<T> {
  return text(words.join(', '), (value) => {
    const found = words.find((word) => word === value)
    if (found !== undefined) return found
    const isOn = SWITCHES.get(value.toLowerCase())
    const meant =
      isOn === undefined ? nearest(value, words) : words.find((word) => word === (isOn ? 'on' : 'off'))
    throw new Error(`is not one of the allowed words${meant ? `; write ${meant}` : ''}`)
  })
}

/** The word that was probably meant: a misspelt one, or `warn` for "warning". */
function nearest(value: string, words: readonly string[]): string | undefined {
  return suggest(value, words) ?? words.find((word) => value.toLowerCase().startsWith(word))
}

/** One of a few whole numbers. */
export function oneOfNumbers<const T extends number>(numbers: readonly T[]): ScalarKind<T> {
  return number(numbers.join(', '), (value) => {
    const found = numbers.find((each) => each === value)
    if (found === undefined) throw new Error('is not one of the allowed numbers')
    return found
  })
}

/** The name of a node, a cluster or an entry point, fit for URLs, DNS answers, logs and file names. */
export function name(): ScalarKind<string> {
  return text('1-63 of [A-Za-z0-9._-], starting with a letter or digit', (value) => {
    if (value === '') throw new Error('is empty')
    if (value.length > 63) throw new Error(`is ${value.length} characters long`)
    if (!/^[A-Za-z0-9]/.test(value)) throw new Error('does not start with a letter or digit')
    const bad = /[^A-Za-z0-9._-]/u.exec(value)
    if (bad !== null) throw new Error(`contains ${JSON.stringify(bad[0])}`)
    return value
  })
}

/** An address to bind: any host of this machine, port 0 = one that is free. */
export function listenAddress(): ScalarKind<HostPort> {
  return text('HOST:PORT or [IPV6]:PORT, port 0-65535 (0 = any free port)', (value) => {
    const [, port] = /^:?(\d{1,5})$/.exec(value) ?? []
    if (port === undefined || Number(port) > 65535) return parseHostPort(value)
    throw new Error(`has no host; write "127.0.0.1:${port}", or "0.0.0.0:${port}" for every interface`)
  })
}

/** An address that others dial: it needs a port, and cannot be the wildcard address. */
export function dialAddress(): ScalarKind<HostPort> {
  return text('HOST:PORT or [IPV6]:PORT, port 1-65535', (value) => {
    const lone = /^\d+$/.test(value) ? null : hostOf(value)
    if (lone !== null) {
      throw new Error(
        `has no port; write "${isIPv6(lone) ? `[${lone}]` : lone}:${MESH_PORT}" if it is the usual one`,
      )
    }
    const address = parseTarget(value)
    if (isWildcard(address.host)) throw new Error('means every interface and cannot be dialled')
    return address
  })
}

/** A host as browsers write it, or `*.` and a domain. An IPv6 address gets brackets. */
export function host(): ScalarKind<string> {
  const allowed = 'a name such as "agent.example.com", an address, or "*.example.com" for all names below it'
  return text(allowed, (value) => {
    const [, wildcard = '', name = ''] = /^(\*\.)?(.*?)\.?$/s.exec(value) ?? []
    const found = hostOf(name) ?? ''
    const ascii = domainToASCII(isIPv6(found) ? `[${found}]` : found)
    if (ascii !== '') return `${wildcard}${ascii}`
    throw new Error(
      /[:/]/.test(value) ? 'is more than a host: leave out scheme, port and path' : 'is no host',
    )
  })
}

/** A path of the file system. `loadConfig` makes it absolute before a section sees it. */
export function path(): ScalarKind<string> & { readonly isPath: true } {
  const kind = text('a path', (value) => {
    if (value.trim() === '') throw new Error('is empty')
    if (value.includes('\0')) throw new Error('contains a NUL character')
    return value
  })
  return { ...kind, isPath: true }
}

/** A DNS domain, in lower case and without the dot at its end (RFC 1035 §2.3.1, with digits first as RFC 1123 allows). */
export function domain(): ScalarKind<string> {
  return text('a DNS domain such as "constellation" or "cluster.example.com"', (value) => {
    const labels = value.replace(/\.$/, '').toLowerCase()
    if (labels === '') throw new Error('is empty')
    if (labels.length > 200) throw new Error(`is ${labels.length} characters long`)
    for (const label of labels.split('.')) {
      if (!/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(label)) {
        throw new Error(`has the bad label ${JSON.stringify(label)}`)
      }
    }
    return labels
  })
}

/** A list of `item`. */
export function list<T>(item: ScalarKind<T>): ListKind<T> {
  return { shape: 'list', allowed: `a list of ${item.allowed}`, item }
}

/** Free-form labels with the limits Consul has for node meta: 64 pairs, keys of 128 and values of 512 characters. */
export function labels(): MapKind<string> {
  return {
    shape: 'map',
    allowed: 'at most 64 pairs KEY: VALUE, KEY 1-128 of [A-Za-z0-9_-], VALUE at most 512 characters',
    entriesMax: 64,
    key: shaped('1-128 of [A-Za-z0-9_-]', /^[A-Za-z0-9_-]{1,128}$/, 'is not a valid label name'),
    value: text('text of at most 512 characters', (value) => {
      if (value.length > 512) throw new Error(`is ${value.length} characters long`)
      return value
    }),
  }
}

/** The URL of an API, without login, query and last slash. */
export function baseUrl(): ScalarKind<string> {
  return text('an http or https URL', (value) => {
    const parsed = URL.parse(value)
    if (parsed === null || !/^https?:$/.test(parsed.protocol))
      throw new Error('does not begin with http:// or https://')
    if (parsed.href !== parsed.origin + parsed.pathname)
      throw new Error('has more than a host, a port and a path')
    return parsed.href.replace(/\/$/, '')
  })
}

/** A mail address without a display name. */
export const mailAddress = shaped('an address such as ops@example.com', /^[^\s@<>,;:"()]+@[\w.-]+$/)
