/**
 * Roles does two tasks for databases, each requested by a label (`wish.ts`):
 *
 * - `constellation.role`: the agent asks each Redis, MongoDB or PostgreSQL instance of its node for its role, and tags it
 *   `primary` or `replica` in the catalog.
 * - `constellation.replicate`: in addition, the agents form a set from the copies (instances) of a service and add new copies to
 *   it. A set is a MongoDB replica set, or a Redis master with replicas and Sentinels. Failover is left to MongoDB or the
 *   Sentinels.
 *
 * Invariants
 *
 * - Only the agent of a copy logs in to that copy, so agents never send each other a password (`places.ts`, `login.ts`).
 * - Role tags are removed when the agent starts or shuts down, and when the database stops answering.
 * - An empty copy that waits for its set receives no tag, although it may call itself a primary. Clients would write to it.
 * - Only the holder of the lease `replicate/SERVICE` takes steps, and every step is checked against its fencing token. Forming a
 *   set therefore needs a quorum; role checks do not.
 * - A set is formed only if every copy answers and at most one has data. That copy becomes the first member
 *   (`replication/founders.ts`).
 * - The set is recorded in the store before any database is changed (`replication/records.ts`). No second set is formed until an
 *   operator deletes that record with `constellation roles SERVICE --forget`.
 *
 * A role check
 *
 * 1. `RoleChecks` starts a watch for each labelled instance of this node.
 * 2. The watch (`watch.ts`) queries the database twice a second through a driver (`redis/driver.ts`, `mongodb/driver.ts`,
 *    `postgresql.ts`). `guard.ts` protects the agent from malformed or endless answers.
 * 3. `verdict.ts` turns the result into a tag and a check, which `RoleChecks` writes to the record of this node.
 *
 * A round of replication
 *
 * 1. The lease holder (`replication/replicator.ts`) reads the record of the set, and asks the agent of each copy for the state of
 *    its database (`replication/survey.ts`).
 * 2. A pure function (`redis/plan.ts`, `mongodb/plan.ts`) returns the next steps, what to wait for, and problems for the operator.
 * 3. The holder takes one step: it writes the record, or sends an order to the agent of one copy.
 * 4. That agent (`replication/own-copies.ts`) verifies the lease with a consistent read, checks that the order still fits the
 *    database, and executes it (`redis/operator.ts`, `mongodb/operator.ts`).
 *
 * Each round plans from fresh observations, so a new lease holder needs nothing from its predecessor but the record. Lease claims,
 * settings, routes, findings and the `roles` command are in `agent/features/roles`.
 */

import type { Logger } from 'pino'
import { CatalogError } from '../../discovery/catalog/errors.ts'
import { LIMITS } from '../../discovery/catalog/limits.ts'
import type { LocalRecord } from '../../discovery/catalog/local-record.ts'
import { mainPort } from '../../discovery/catalog/main-port.ts'
import type { Catalog, CatalogInstance, ServiceInstance } from '../../discovery/catalog/types.ts'
import { formatHostPort } from '../../discovery/host-port.ts'
import type { Timers } from '../../runtime/clock.ts'
import { Loop } from '../../runtime/loop.ts'
import type { RoleDriver } from './driver.ts'
import { RoleError } from './errors.ts'
import { type InstanceAccess, placeOf, targetOf } from './places.ts'
import { ROLE_CHECK, type RoleVerdict, roleCheck, roleVerdictOf } from './verdict.ts'
import { RoleWatch } from './watch.ts'
import { type Database, roleWishOf } from './wish.ts'

/** Each watch has up to three connections. */
const WATCHES_MAX = 128
const TOO_MANY = new RoleError('ROL_BUSY', `one node asks at most ${WATCHES_MAX} databases`)

/** A library is loaded when the first instance needs it. */
const DRIVERS: Readonly<Record<Database, () => Promise<{ driver: RoleDriver }>>> = {
  redis: () => import('./redis/driver.ts'),
  mongodb: () => import('./mongodb/driver.ts'),
  postgresql: () => import('./postgresql.ts'),
}

interface RoleChecksCollaborators {
  readonly local: Pick<LocalRecord, 'record' | 'amend' | 'putCheck' | 'removeCheck' | 'onChange'>
  readonly catalog: Pick<Catalog, 'instances' | 'synced'>
  readonly access: InstanceAccess
  /** Whether the service has or may have a set, unless that set is still being formed on this instance. */
  hasSet(service: ServiceInstance): boolean
  readonly timers: Timers
  readonly log: Logger
  readonly drivers?: typeof DRIVERS
}

/**
 * Maintains a check and the tag `primary` or `replica` on each instance of this node that names its database. Create this object
 * before the catalog opens, so that the tags of the previous run are removed before they are published.
 */
export class RoleChecks {
  readonly #with: RoleChecksCollaborators
  /** By `keyOf`, so that an instance that moves does not keep the role of its former place. */
  readonly #watches = new Map<string, RoleWatch>()
  readonly #retag: () => void
  readonly #loop: Loop

  constructor(collaborators: RoleChecksCollaborators) {
    const { local, timers, log } = collaborators
    this.#with = collaborators
    this.#retag = local.amend((service) => this.#tagged(service))
    this.#loop = new Loop(
      { retryMs: 1000 },
      {
        timers,
        watch: (wake) => [local.onChange(wake)],
        step: () => this.#follow(),
        failed: (error) => log.error({ err: error }, 'the role checks could not follow the services'),
      },
    )
  }

  async start(): Promise<void> {
    this.#loop.start()
  }

  /** Stops the watches and removes the role tags, which would otherwise become stale. */
  async stop(): Promise<void> {
    if (!this.#loop.isRunning) return
    await this.#loop.stop()
    const watches = [...this.#watches.values()]
    this.#watches.clear()
    this.#retag()
    await Promise.all(watches.map((watch) => watch.stop()))
  }

  /** The instances that do not let the agent in, and why. */
  refusals(): readonly { readonly service: ServiceInstance; readonly why: string }[] {
    return this.#asking().flatMap((service) => {
      const result = this.#watches.get(keyOf(service))?.result
      return result instanceof RoleError && result.code === 'ROL_LOGIN'
        ? [{ service, why: result.message }]
        : []
    })
  }

  #asking(): readonly ServiceInstance[] {
    return [...this.#with.local.record().services.values()].filter(
      (each) => roleWishOf(each).database !== null,
    )
  }

  async #follow(): Promise<number> {
    const { local } = this.#with
    const wanted = new Map(this.#asking().map((service) => [keyOf(service), service]))
    const ended = [...this.#watches].filter(([key]) => !wanted.has(key))
    for (const [key] of ended) this.#watches.delete(key)
    for (const [key, service] of wanted) {
      if (!this.#watches.has(key) && this.#watches.size < WATCHES_MAX) this.#watch(key, service)
      this.#show(service.id)
    }
    const ids = new Set([...wanted.values()].map(({ id }) => id))
    for (const { id, type, serviceId } of local.record().checks.values())
      if (type === ROLE_CHECK && !ids.has(serviceId)) local.removeCheck(id)
    await Promise.all(ended.map(([, watch]) => watch.stop()))
    return Infinity
  }

  #watch(key: string, service: ServiceInstance): void {
    const { access, catalog, local, timers, drivers = DRIVERS } = this.#with
    const { database } = roleWishOf(service)
    if (database === null) return
    const isSelf = (copy: CatalogInstance): boolean =>
      copy.node.record.id === local.record().id && copy.service.id === service.id
    const claims = (copy: CatalogInstance): boolean =>
      copy.node.alive && copy.service.tags.includes('primary')
    const watch = new RoleWatch({
      timers,
      driver: async () => (await drivers[database]()).driver,
      target: () => targetOf(service, mainPort(service), access),
      onResult: () => this.#show(service.id),
      mayHaveRival: () =>
        !catalog.synced || catalog.instances(service.name).some((copy) => !isSelf(copy) && claims(copy)),
      whoIs(address) {
        const place = placeOf(service, mainPort(service), access)
        const copies = catalog.instances(service.name).filter((copy) => addressesOf(copy).includes(address))
        if (copies.some(isSelf) || (place !== null && formatHostPort(place) === address)) return 'self'
        return copies.length > 0 ? 'other' : null
      },
    })
    this.#watches.set(key, watch)
    watch.start()
  }

  #verdict(service: ServiceInstance): RoleVerdict {
    const watch = this.#watches.get(keyOf(service))
    const result =
      watch === undefined && this.#watches.size >= WATCHES_MAX ? TOO_MANY : (watch?.result ?? null)
    if (roleWishOf(service).replicate === null) return roleVerdictOf(result, 'unwanted')
    return roleVerdictOf(result, this.#with.hasSet(service) ? 'begun' : 'wanted')
  }

  #show(id: string): void {
    const { local, log } = this.#with
    const service = local.record().services.get(id)
    if (service === undefined || roleWishOf(service).database === null) return
    const verdict = this.#verdict(service)
    if (this.#tagged(service) !== service) {
      this.#retag()
      if (local.record().services.get(id) !== service)
        log.info(
          { service: service.name, instance: id, role: verdict.role },
          'the role of a database has changed',
        )
    }
    try {
      const check = roleCheck(id, verdict)
      const isOtherKind = kindOf(check.output) !== kindOf(local.record().checks.get(check.id)?.output ?? '')
      local.putCheck(check, { isNews: verdict.role !== null || isOtherKind })
    } catch (error) {
      // The record is full. The tag matters more than the check that explains it.
      if (!(error instanceof CatalogError)) throw error
    }
  }

  #tagged(service: ServiceInstance): ServiceInstance {
    if (roleWishOf(service).database === null) return service
    const { role } = this.#verdict(service)
    const others = service.tags.filter((tag) => tag !== 'primary' && tag !== 'replica')
    const tags = role === null || others.length >= LIMITS.tags ? others : [...others, role]
    const isSame = tags.length === service.tags.length && tags.every((tag, at) => tag === service.tags[at])
    return isSame ? service : { ...service, tags }
  }
}

/** Strips the numbers from the output of a check, because a change in numbers alone need not be gossiped at once. */
function kindOf(output: string): string {
  return output.replace(/\d+/g, '')
}

function keyOf(service: ServiceInstance): string {
  const { id, name, address, source } = service
  return JSON.stringify([id, name, roleWishOf(service).database, address, mainPort(service), source?.id])
}

function addressesOf({ node, service }: CatalogInstance): readonly string[] {
  const tunnels = (service.tunnels ?? []).filter(({ containerPort }) => containerPort === mainPort(service))
  return [service, ...tunnels].map(({ address, port }) =>
    formatHostPort({ host: address || node.record.address, port }),
  )
}
