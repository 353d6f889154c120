import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { RecordMap } from '../../../../consensus/records/record-map.ts'
import type { ServiceMap } from '../../../../discovery/catalog/types.ts'
import { sameItems } from '../../../../providers/traefik/document/merge.ts'
import {
  type Bindings,
  type Call,
  CLUSTER,
  callOf,
  callsInLabels,
  projectsFor,
} from '../../../../providers/traefik/logins/calls.ts'
import {
  type ClusterMiddlewares,
  readMiddleware,
} from '../../../../providers/traefik/logins/cluster-middlewares.ts'
import { AwayCopies, calleeOf } from '../../../../providers/traefik/logins/copies.ts'
import { keptCalls } from '../../../../providers/traefik/logins/kept-definitions.ts'
import { type Protection, protect } from '../../../../providers/traefik/logins/protect.ts'
import type { LoginFacts } from '../../../../providers/traefik/logins/steps.ts'
import { canonicalJson } from '../../../../providers/traefik/syntax/json.ts'
import { type Additions, joinedRoutes } from '../../../../providers/traefik/view/additions.ts'
import { parseJson } from '../../../../runtime/json.ts'
import { Loop } from '../../../../runtime/loop.ts'
import type { Host } from '../../../contract/host.ts'
import type { ReloadableTraefik } from '../reloadable-traefik.ts'
import { NameBinder } from './binder.ts'
import { loadCheckRoutes } from './load-check.ts'
import type { StoredMiddlewares } from './stored.ts'

interface LoginsCollaborators {
  readonly traefik: ReloadableTraefik | null
  readonly stored: StoredMiddlewares
  readonly bindings: RecordMap<string>
}

type Poller = Pick<LoginFacts, 'isOnHostNetwork' | 'entryPoints'>

interface Answer {
  readonly inputs: readonly unknown[]
  readonly protection: Protection
  readonly routes: Additions['routes']
  readonly loadChecks: Additions['routes']
}

/** A login stays in the catalog this long after its last caller, which may only be moving to another host. */
const LINGER_MS = 10 * 60_000
const RETRY_MS = 2000
const ON_HOST: Poller = { isOnHostNetwork: true }
/** Pollers choose the entry points that they list, and each list has an answer of its own. */
const ANSWERS_MAX = 16
const DEFAULT_OPTIONS = { entryPoints: [] }

/** Connects `providers/traefik/logins` to the containers of this host, the polls of Traefik and the replicated state. */
export class Logins {
  readonly binder: NameBinder
  readonly #host: Host
  readonly #with: LoginsCollaborators
  readonly #binding: Loop
  readonly #away = new AwayCopies()
  readonly #callsIn = new WeakMap<object, readonly Call[]>()
  /** By the JSON of the call. `endsAtMs` is infinite while a middleware has it. */
  readonly #calls = new Map<string, { readonly call: Call; endsAtMs: number }>()
  readonly #answers = new WeakMap<object, Map<string, Answer>>()
  readonly #served = new WeakSet<Protection>()
  #hasGuardsToBind = false
  #cluster: { readonly inputs: readonly unknown[]; readonly value: ClusterMiddlewares } | null = null
  #bindings: Bindings
  #services: ServiceMap | null = null

  constructor(host: Host, collaborators: LoginsCollaborators) {
    this.#host = host
    this.#with = collaborators
    this.#bindings = new Map(collaborators.bindings.values)
    this.binder = new NameBinder(host, collaborators.bindings)
    this.#binding = new Loop(
      { retryMs: RETRY_MS },
      {
        step: (signal) => this.#bind(signal),
        failed: (err) => host.log.debug({ err }, 'the name of a login could not be bound; trying again'),
        timers: host.clock,
      },
    )
  }

  stop(): Promise<void> {
    return this.#binding.stop()
  }

  /** Tells the Docker source which containers are called. Returns after how many milliseconds that is due again. */
  follow(callers: readonly Readonly<Record<string, string>>[]): number {
    const { clock, views, node } = this.#host
    const inForce = { kept: views.keptGuards?.(), guardLabels: views.guardLabels?.current() }
    const { values } = this.#with.bindings
    if (!isDeepStrictEqual(values, this.#bindings)) this.#bindings = new Map(values)
    const present = [
      ...callers.flatMap((labels) => this.#callsIn.getOrInsertComputed(labels, () => callsInLabels(labels))),
      ...callers.flatMap((labels) => keptCalls(labels, node, inForce)),
      ...[...this.#middlewares.values()].flatMap((value) => (value && callOf(value, CLUSTER)) ?? []),
    ]
    for (const each of this.#calls.values()) each.endsAtMs = Math.min(each.endsAtMs, clock.now() + LINGER_MS)
    for (const call of present) this.#calls.set(JSON.stringify(call), { call, endsAtMs: Infinity })
    const called = new Map<string, Set<number>>()
    let dueMs = Infinity
    for (const [key, { call, endsAtMs }] of this.#calls) {
      if (endsAtMs <= clock.now()) {
        this.#calls.delete(key)
        continue
      }
      dueMs = Math.min(dueMs, endsAtMs - clock.now())
      for (const project of projectsFor(call, values))
        called.getOrInsert(`${project}/${call.name}`, new Set()).add(call.port)
    }
    views.containers?.source.setCalled(called)
    if (present.length > 0) {
      this.#binding.start()
      this.#binding.wake()
    }
    return dueMs
  }

  /** Returns what a poller receives in addition to a document. It is cheap while nothing changes. */
  additions(document: LoginFacts['document'], poller: Poller, hasPingPort: boolean): Additions['routes'] {
    const { routes, loadChecks, protection } = this.#answer(document, poller)
    if (!this.#served.has(protection) && !this.#host.readiness.isStopping) {
      this.#served.add(protection)
      this.#hasGuardsToBind = protection.inUse.size > 0
      if (this.#hasGuardsToBind) {
        this.#binding.start()
        this.#binding.wake()
      }
    }
    return hasPingPort ? joinedRoutes(routes, loadChecks) : routes
  }

  /** Returns what becomes of each middleware of a document. */
  protection(document: LoginFacts['document'], poller = ON_HOST): Protection {
    return this.#answer(document, poller).protection
  }

  /** Tells whether a call is known to have no healthy container. One that no middleware makes yet has none in the catalog. */
  isDown(call: Call, facts: LoginFacts): boolean {
    return this.#calls.has(JSON.stringify(call)) && calleeOf(call, facts)?.copies.length === 0
  }

  /** Returns what this node knows now. An agent that stops keeps its last catalog, because it sees its own containers leave. */
  facts(document: LoginFacts['document'], { isOnHostNetwork, entryPoints } = ON_HOST): LoginFacts {
    const { node, readiness, catalog } = this.#host
    const { traefik } = this.#with
    if (this.#services === null || !readiness.isStopping)
      this.#services = (traefik?.catalog ?? catalog.store).byService()
    return {
      ...{ document, isOnHostNetwork, entryPoints, node },
      zone: this.#host.config().node.meta.zone,
      services: this.#services,
      away: this.#away.update(
        this.#services,
        (name) => catalog.store.node(name)?.alive === true,
        this.#host.clock.now(),
      ),
      ...(!isOnHostNetwork && { apart: this.#apartFromTraefik() }),
      bindings: this.#bindings,
      guardsInFiles: new Set(this.#host.views.guardsInFiles?.()),
      kept: this.#host.views.keptGuards?.(),
      guardLabels: this.#host.views.guardLabels?.current(),
      wildcardNames: this.binder.wildcardNames,
      silent: traefik?.silent.names() ?? new Set(),
      options: traefik?.renderOptions ?? {},
      cluster: this.#middlewares,
    }
  }

  /** If no container is recognised as a Traefik in a bridge, any may be its neighbour. */
  #apartFromTraefik(): ReadonlySet<string> {
    const fates = this.#host.views.containers?.source.fates() ?? []
    const proxies = fates
      .map(({ translation }) => translation.container)
      .filter(({ traefik, networkMode }) => traefik && networkMode !== 'host')
    const networks = new Set(proxies.flatMap((each) => each.networks.map(({ name }) => name)))
    const apart = fates.filter(
      ({ translation }) =>
        networks.size > 0 && !translation.container.networks.some(({ name }) => networks.has(name)),
    )
    return new Set(apart.flatMap(({ instance }) => instance ?? []))
  }

  #answer(document: LoginFacts['document'], poller: Poller): Answer {
    const facts = this.facts(document, poller)
    const inputs = [
      facts.services,
      facts.bindings,
      facts.cluster,
      facts.kept,
      facts.guardLabels,
      [...(facts.guardsInFiles ?? [])].join(),
      [...facts.silent].join(),
      facts.away?.length,
      facts.wildcardNames?.size,
      [...(facts.apart ?? [])].join(),
    ]
    const answers = this.#answers.getOrInsert(document, new Map())
    const key = `${poller.isOnHostNetwork} ${poller.entryPoints}`
    const known = answers.get(key)
    if (known !== undefined && sameItems(known.inputs, inputs)) return known
    const protection = protect(facts)
    const value = protection.objects
    const routes =
      Object.keys(value).length === 0 ? null : { tag: hash('sha256', canonicalJson(value)), value }
    const answer = { inputs, protection, routes, loadChecks: loadCheckRoutes(protection) }
    if (answers.size >= ANSWERS_MAX) answers.clear()
    answers.set(key, answer)
    return answer
  }

  /** The definitions are checked again whenever the rules for labels change. */
  get #middlewares(): ClusterMiddlewares {
    const { texts } = this.#with.stored
    const options = this.#with.traefik?.renderOptions ?? DEFAULT_OPTIONS
    if (this.#cluster === null || !sameItems(this.#cluster.inputs, [texts, options])) {
      const read = [...texts].map(([name, text]) => {
        const value = readMiddleware(parseJson(text ?? ''), options)
        return [name, typeof value === 'string' ? null : value] as const
      })
      this.#cluster = { inputs: [texts, options], value: new Map(read) }
    }
    return this.#cluster.value
  }

  /** Only the hosts with a Traefik and the Raft leader bind names, so that a large cluster does not ask each host from each host. */
  async #bind(signal: AbortSignal): Promise<number> {
    const { traefik } = this.#with
    if (traefik === null || (this.#calls.size === 0 && !this.#hasGuardsToBind)) return Infinity
    const hasDuty = traefik.isPolled() || this.#host.client.status().role === 'leader'
    if (!hasDuty || !this.#host.readiness.synced()) return RETRY_MS
    const { steps, inUse } = this.protection(await traefik.latest())
    const current = [...steps].filter(({ call }) => this.#calls.has(JSON.stringify(call)))
    return (await this.binder.bind(current, inUse, signal)) ? Infinity : RETRY_MS
  }
}
