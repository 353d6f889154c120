import { listed } from './words.ts'

const BURST_MS = 5000
const BURST_MIN = 3

/** An entry of /api/v1/timeline. */
export interface TimelineMoment {
  readonly at: string
  readonly kind: string
  readonly text: string
  readonly node: string | null
  readonly service: string | null
  /** Only one other node saw it: `seenBy`, which is null if the token may not read that node. */
  readonly unconfirmed: boolean
  readonly seenBy: string | null
}

/** A time in which a host was not well, in Unix milliseconds. `to` is null if no end is known. */
export interface Outage {
  readonly from: number
  readonly to: number | null
  readonly tone: 'bad' | 'warn' | 'off'
  readonly word: string
}

/** The kinds that begin an outage, and with null those that end it. */
export const HOST_KINDS: Readonly<Record<string, Pick<Outage, 'tone' | 'word'> | null>> = {
  'node-suspected': { tone: 'warn', word: 'suspected' },
  'node-failed': { tone: 'bad', word: 'failed' },
  'node-left': { tone: 'off', word: 'away' },
  'node-joined': null,
  'node-recovered': null,
}

/** The outages of a host, from its entries. Both have the newest first. */
export function outagesOf(moments: readonly TimelineMoment[]): readonly Outage[] {
  const outages: Outage[] = []
  let isReturnConfirmed = false
  let to: number | null = null
  for (const { at, kind, unconfirmed } of moments) {
    const standing = HOST_KINDS[kind]
    // A node that is cut off sees all others fail and return. So its word counts only if others confirm the return.
    if (standing === null) isReturnConfirmed = !unconfirmed
    if (standing === undefined || (unconfirmed && !isReturnConfirmed)) continue
    const from = Date.parse(at)
    if (standing !== null) outages.push({ ...standing, from, to })
    to = from
  }
  return outages
}

/** Makes one entry of the many services that come or go with their host, so that they do not bury the cause. */
export function folded(moments: readonly TimelineMoment[]): readonly TimelineMoment[] {
  const bursts: [TimelineMoment, ...TimelineMoment[]][] = []
  const open = new Map<string, (typeof bursts)[number]>()
  for (const moment of moments) {
    const key = `${moment.kind} ${moment.node} ${moment.unconfirmed}`
    const burst = open.get(key)
    if (burst !== undefined && Date.parse(burst[0].at) - Date.parse(moment.at) < BURST_MS) burst.push(moment)
    else {
      const begun: [TimelineMoment] = [moment]
      bursts.push(begun)
      if (/^service-(up|down)$/.test(moment.kind)) open.set(key, begun)
    }
  }
  return bursts.flatMap(summaryOf).sort((a, b) => Date.parse(b.at) - Date.parse(a.at))
}

function summaryOf(burst: readonly [TimelineMoment, ...TimelineMoment[]]): readonly TimelineMoment[] {
  const [last] = burst
  const services = new Set(burst.flatMap(({ service }) => service ?? []))
  if (services.size < BURST_MIN) return burst
  const witness = last.unconfirmed ? ` (seen by ${last.seenBy ?? 'one node'} only)` : ''
  return [
    {
      ...last,
      service: null,
      text: `${listed([...services])} are ${last.kind.slice('service-'.length)} on ${last.node}${witness}`,
    },
  ]
}
