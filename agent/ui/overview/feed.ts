import { shownTo } from '../../findings/readers.ts'
import { raftJson } from '../../http/api/raft.ts'
import { WakeUp } from '../../http/base/event-stream.ts'
import type { HttpContext } from '../../http/collaborators.ts'
import type { Right } from '../../security/access/caller.ts'
import { BEAT_MS, type Overview } from '../model.ts'
import { hostRows, serviceRows } from './rows.ts'
import { Witnesses } from './witnesses.ts'

/** Changes within this time share one update. */
const SETTLE_MS = 200
/** After an update that took long, a stream rests this many times as long, to leave the agent to its work. */
const REST_FACTOR = 20
const REST_MS_MAX = 1000

/** JSON by name. */
type Texts = ReadonlyMap<string, string>

/** Tells open pages the state of the cluster, and then what changes. Without a page it does nothing and holds no rows. */
export class OverviewFeed {
  readonly #context: HttpContext
  readonly #witnesses: Witnesses
  #streams = 0
  /** The services are rendered once for all streams. `routesAt`: when the routes were seen to change. */
  #services: { index: number; etag: string | undefined; routesAt: number; texts: Texts } | null = null

  constructor(context: HttpContext) {
    this.#context = context
    this.#witnesses = new Witnesses(context)
  }

  /** Server-sent events, each with an `Update`, until `signal` aborts. A slow reader skips states, so nothing queues. */
  async *texts(signal: AbortSignal, may: (right: Right) => boolean): AsyncGenerator<string> {
    const { catalog, membership, clusterEvents } = this.#context
    const change = new WakeUp()
    let findings: Overview['findings'] = null
    let sent: { parts: Texts; services: Texts } = { parts: new Map(), services: new Map() }
    const stops = [
      catalog.onChange({ kind: 'all' }, change.wake),
      membership.onChange(change.wake),
      clusterEvents.onEvent(change.wake),
      this.#context.findings.subscribe((diagnosis) => {
        findings = shownTo(diagnosis, may).findings
        change.wake()
      }),
    ]
    this.#streams++
    try {
      while (!signal.aborted) {
        const startMs = performance.now()
        this.#witnesses.refresh(change.wake)
        const now = {
          services: this.#serviceTexts(),
          parts: textsOf(Object.entries(this.#overview(findings))),
        }
        const parts = changed(sent.parts, now.parts).map(([name, text]) => `"${name}":${text}`)
        const services = changed(sent.services, now.services).map(([, text]) => text)
        const removed = [...sent.services.keys()].filter((name) => !now.services.has(name))
        sent = now
        const earnedMs = Math.max(SETTLE_MS, (performance.now() - startMs) * REST_FACTOR)
        // A page that has just opened waits for its first findings.
        const restMs = findings === null ? 0 : Math.min(REST_MS_MAX, earnedMs)
        yield `data: {"parts":{${parts}},"services":[${services}],"removed":${JSON.stringify(removed)}}\n\n`
        await new WakeUp().wait(restMs, signal)
        await change.wait(BEAT_MS - restMs, signal)
      }
    } finally {
      for (const stop of stops) stop()
      if (--this.#streams === 0) this.#services = null
    }
  }

  #serviceTexts(): Texts {
    const { catalog, features } = this.#context
    const document = features.views.traefik?.current() ?? null
    const before = this.#services
    const etag = document?.etag
    if (before?.index === catalog.index && before.etag === etag) return before.texts
    const texts = textsOf(serviceRows(catalog, document).map((row) => [row.name, row]))
    const routesAt = before === null ? 0 : before.etag === etag ? before.routesAt : Date.now()
    this.#services = { index: catalog.index, etag, routesAt, texts }
    return texts
  }

  #overview(findings: Overview['findings']): Overview {
    const { config, version, features, leases, clusterEvents } = this.#context
    const { leader, problem, appliedIndex } = raftJson(this.#context)
    return {
      self: {
        node: config.node.name,
        cluster: config.cluster.name,
        version,
        hasTraefik: features.views.traefik !== undefined,
      },
      raft: { leader, problem },
      hosts: hostRows(this.#context, this.#witnesses),
      leases: leases.list(),
      findings,
      poll: this.#latestPoll(),
      storeIndex: appliedIndex,
      eventCount: clusterEvents.sequence,
    }
  }

  #latestPoll(): Overview['poll'] {
    const polls = this.#context.membership.members().flatMap(({ id, name }) => {
      const account = this.#witnesses.of(id)
      if (account === null || account.polledAgoMs === null) return []
      const at = account.heardAt - account.polledAgoMs
      const { etag, routesAt = 0 } = this.#services ?? {}
      const isCurrent = account.fetchedEtag === undefined ? at >= routesAt : account.fetchedEtag === etag
      return { at: at - (at % 1000), node: name, isCurrent }
    })
    return polls.sort((a, b) => Number(b.isCurrent) - Number(a.isCurrent) || b.at - a.at)[0] ?? null
  }
}

function textsOf(values: readonly (readonly [string, unknown])[]): Texts {
  return new Map(values.map(([name, value]) => [name, JSON.stringify(value)]))
}

function changed(before: Texts, now: Texts): readonly (readonly [string, string])[] {
  return before === now ? [] : [...now].filter(([name, text]) => before.get(name) !== text)
}
