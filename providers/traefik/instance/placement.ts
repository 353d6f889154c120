import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { byKey, parseBool } from '../../../runtime/text.ts'
import { LabelError } from '../errors.ts'
import type { Labels } from '../syntax/labels.ts'
import { parseInteger } from '../syntax/scalars.ts'

/** The share of traffic that a healthy copy of a service gets, from its labels `constellation.*`. */
export interface TrafficPlacement {
  /**
   * Copies of a higher tier get traffic only while no lower tier has a healthy copy; "priority" = the priority of the
   * node.
   */
  readonly tier?: number | 'priority'
  /** Its share among the copies of its tier. */
  readonly weight?: number
  /** Percentage of all requests that go to the canary copies together. */
  readonly canary?: number
  /** Percentage of requests of which it gets a copy. Its answers are dropped. */
  readonly mirror?: number
  /** If the poller names its node, copies on that node come before all tiers. */
  readonly localFirst?: boolean
  /** False: copies in the zone of the poller are not preferred. */
  readonly zoneFirst?: boolean
  /** The copy gets no new traffic. */
  readonly drain?: boolean
  /** Statuses after which the request goes to the next tier, such as "502-504". */
  readonly failover?: readonly string[]
  /** False: `providers.traefik.retries` does not apply to its services. */
  readonly retries?: boolean
}

const PREFIX = 'constellation.'
const TIER_MAX = 1000
const WEIGHT_MAX = 1000

type Reader = (label: string, text: string) => TrafficPlacement

const READERS: Readonly<Record<string, Reader>> = {
  tier: (label, text) => ({
    tier: text === 'priority' ? 'priority' : whole(label, text, 0, TIER_MAX, ', or priority'),
  }),
  weight: (label, text) => ({ weight: whole(label, text, 0, WEIGHT_MAX) }),
  canary: (label, text) => ({ canary: whole(label, text.replace(/%$/, ''), 0, 100) }),
  mirror: (label, text) => ({ mirror: whole(label, text.replace(/%$/, ''), 0, 100) }),
  'local-first': (label, text) => ({ localFirst: bool(label, text) }),
  'zone-first': (label, text) => ({ zoneFirst: bool(label, text) }),
  drain: (label, text) => ({ drain: bool(label, text) }),
  failover: (label, text) => ({ failover: statuses(label, text) }),
  retries: (label, text) => ({ retries: bool(label, text) }),
}

/** The labels that this view reads besides Traefik's. */
export const PLACEMENT_LABELS: readonly string[] = Object.keys(READERS).map((name) => `${PREFIX}${name}`)

/** True if {@link placementOf} reads the label. */
export function isPlacementLabel(label: string): boolean {
  return PLACEMENT_LABELS.includes(label.toLowerCase())
}

/** Reads the `constellation.*` labels about traffic and ignores all others. Leaves out those with a bad value. */
export function placementOf(labels: Labels): {
  readonly placement: TrafficPlacement
  readonly errors: readonly LabelError[]
  /** The first error in a label that may be meant to keep requests away from the copy. */
  readonly unsure: LabelError | null
} {
  let placement: TrafficPlacement = {}
  const errors: LabelError[] = []
  for (const [label, text] of labels) {
    const reader = isPlacementLabel(label) ? READERS[label.slice(PREFIX.length).toLowerCase()] : undefined
    try {
      if (reader !== undefined) placement = { ...placement, ...reader(label, text.trim()) }
    } catch (error) {
      if (!(error instanceof LabelError)) throw error
      errors.push(error)
    }
  }
  if (placement.canary !== undefined && placement.mirror !== undefined) {
    errors.push(
      new LabelError(`${PREFIX}mirror`, `excludes ${PREFIX}canary: a copy answers requests or it does not`),
    )
  }
  const unsure = errors.find(({ label }) => /\.(tier|canary|mirror|drain)$/i.test(label)) ?? null
  return { placement, errors, unsure }
}

/** The labels of an instance for this view: those of its source, else tags of the form `traefik.x=y`, else its meta. */
export function labelsOf({ service }: CatalogInstance): Labels {
  const labels = new Map<string, string>()
  const take = (key: string, value: string) => {
    const lower = key.toLowerCase()
    if (lower.startsWith('traefik.') || lower.startsWith(PREFIX)) labels.set(key, value)
  }
  for (const [key, value] of Object.entries(service.meta)) take(key, value)
  for (const tag of service.tags) {
    const at = tag.indexOf('=')
    if (at > 0) take(tag.slice(0, at), tag.slice(at + 1))
  }
  for (const [key, value] of Object.entries(service.labels ?? {})) take(key, value)
  return new Map([...labels].sort(byKey))
}

function whole(label: string, text: string, min: number, max: number, besides = ''): number {
  const value = parseInteger(text)
  if (value === undefined || value < min || value > max) {
    throw new LabelError(label, `must be a whole number from ${min} to ${max}${besides}`)
  }
  return value
}

function bool(label: string, text: string): boolean {
  const value = parseBool(text)
  if (value === undefined) throw new LabelError(label, 'must be true or false')
  return value
}

function statuses(label: string, text: string): readonly string[] {
  const list = text.split(',').map((item) => item.trim())
  if (!list.every((item) => /^[1-5][0-9]{2}(-[1-5][0-9]{2})?$/.test(item))) {
    throw new LabelError(label, 'must be statuses such as 502-504 or 500,503')
  }
  return list
}
