import { LIMITS } from '../../discovery/catalog/limits.ts'
import { type Wisher, wishesOf } from '../../discovery/catalog/wishes.ts'
import { messageOf } from '../../runtime/errors.ts'
import { parseBool } from '../../runtime/text.ts'

/** What the labels or tags of an instance say about tunnels and its one address. */
export interface ReachWishes {
  /** Whether it may have tunnels, or the ports that get one besides the routed ones. Null: the setting decides. */
  readonly tunnel: boolean | readonly number[] | null
  /** How its one address picks a copy; null if it has none. */
  readonly any: 'balanced' | 'nearest' | null
  readonly anyPort: number | null
  /** The names of the nodes that may connect, with `*` for any characters. Null: all. */
  readonly nodes: readonly string[] | null
  readonly connectionsMax: number | null
  readonly bytesPerSecond: number | null
  /** One sentence for each wish that is wrong. */
  readonly mistakes: readonly string[]
}

/** Puts the plain HTTP routes of a container behind the gate (`gate/gate.ts`). Its value names the project that confirms the writes. */
export const GATE_LABEL = 'constellation.project.confirm-writes'

/** Why a port of such a container cannot be used while it lacks its tunnel. */
export const NO_GATE = 'its project confirms writes, and this port has no tunnel that holds the answers'

const UNITS: Readonly<Record<string, number>> = {
  '': 1,
  k: 1e3,
  m: 1e6,
  g: 1e9,
  ki: 2 ** 10,
  mi: 2 ** 20,
  gi: 2 ** 30,
}
const RATE_MIN = 1000
const PORTS_MAX = 16

/** Readers of the labels, by the part after `constellation.`. Each throws an Error that ends a sentence about its label. */
export const REACH_LABELS = {
  tunnel(value: string): boolean | readonly number[] {
    const what = `true, false, or up to ${PORTS_MAX} TCP ports with commas between them`
    const ports = words(value)
    if (ports.length === 0 || ports.length > PORTS_MAX) throw new Error(`must be ${what}`)
    return switchOf(value) ?? ports.map((port) => whole(port.replace(/\/tcp$/, ''), 1, 65_535, what))
  },
  any(value: string): ReachWishes['any'] {
    if (value.toLowerCase() === 'nearest') return 'nearest'
    const isOn = switchOf(value)
    if (isOn === undefined) throw new Error('must be true, false or nearest')
    return isOn ? 'balanced' : null
  },
  'any.port': (value: string): number => whole(value, 1024, 65_535, 'a port from 1024 on'),
  // It refuses only what the catalog cannot hold, because a label that is left out would admit every node.
  'reach.nodes'(value: string): readonly string[] {
    if (value.length <= LIMITS.labelValueChars) return words(value.toLowerCase())
    throw new Error(`may have ${LIMITS.labelValueChars} characters, so use * in the names`)
  },
  'reach.services'(value: string): readonly string[] {
    const names = words(value.toLowerCase())
    if (switchOf(value) === undefined && names.every((name) => /^[\w.*-]+$/.test(name))) return names
    throw new Error('must be names of services with commas between them, or * for all')
  },
  'reach.connections': (value: string): number => whole(value, 1, 1_000_000, 'a whole number from 1 on'),
  'reach.rate'(value: string): number {
    const [, number, unit = ''] = /^(\d{1,12}(?:\.\d{1,3})?) ?(?:([kKmMgG]i?)?B)?(?:\/s)?$/.exec(value) ?? []
    const bytes = Number(number) * (UNITS[unit.toLowerCase()] ?? 1)
    if (bytes >= RATE_MIN) return Math.round(bytes)
    throw new Error('must be bytes a second such as 500kB or 10MB, from 1kB on')
  },
}

type Readers = typeof REACH_LABELS

const known = new WeakMap<Wisher, ReachWishes>()

/** Reads the wishes of an instance. A wrong one is left out, but a wrong `constellation.tunnel` counts as false. */
export function reachWishes(service: Wisher): ReachWishes {
  return known.getOrInsertComputed(service, () => {
    const given = wishesOf(service)
    const mistakes: string[] = []
    const read = <Name extends keyof Readers>(name: Name): ReturnType<Readers[Name]> | null => {
      const value = given.get(`constellation.${name}`)
      try {
        return value === undefined ? null : (REACH_LABELS[name](value) as ReturnType<Readers[Name]>)
      } catch (error) {
        mistakes.push(`constellation.${name} ${messageOf(error)}`)
        return null
      }
    }
    return {
      tunnel: read('tunnel') ?? (given.has('constellation.tunnel') ? false : null),
      any: read('any'),
      anyPort: read('any.port'),
      nodes: read('reach.nodes'),
      connectionsMax: read('reach.connections'),
      bytesPerSecond: read('reach.rate'),
      mistakes,
    }
  })
}

/** Returns the project that confirms the writes of an instance, if it has {@link GATE_LABEL}. A tag does not count. */
export function gateProject({ labels }: Pick<Wisher, 'labels'>): string | undefined {
  return labels?.[GATE_LABEL]
}

/** Whether `node` may connect to an instance on `owner`. The owner always may, since its host reaches the port anyway. */
export function mayConnect(service: Wisher, node: string, owner: string): boolean {
  const { nodes } = reachWishes(service)
  return nodes === null || node === owner || nodes.some((pattern) => matches(pattern, node.toLowerCase()))
}

/** Whether the label `constellation.reach.services` of a client's container names a service. A wrong label names none. */
export function namesService(labels: Readonly<Record<string, string>>, service: string): boolean {
  const value = wishesOf({ labels, tags: [] }).get('constellation.reach.services') ?? ''
  try {
    return REACH_LABELS['reach.services'](value).some((pattern) => matches(pattern, service.toLowerCase()))
  } catch {
    return false
  }
}

function matches(pattern: string, name: string): boolean {
  const [first = '', ...others] = pattern.split('*')
  const last = others.pop()
  if (last === undefined) return name === first
  if (!name.startsWith(first)) return false
  let rest = name.slice(first.length)
  for (const part of others) {
    const at = rest.indexOf(part)
    if (at < 0) return false
    rest = rest.slice(at + part.length)
  }
  return rest.endsWith(last)
}

function switchOf(value: string): boolean | undefined {
  return parseBool(value.toLowerCase())
}

function words(value: string): readonly string[] {
  return value.split(/[\s,]+/).filter((word) => word !== '')
}

function whole(text: string, min: number, max: number, what: string): number {
  if (/^\d{1,9}$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
  throw new Error(`must be ${what}`)
}
