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

/** Each has up to three connections. */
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
  /** Whether a set of its service has been begun, or may have been, other than with this instance as the first. */
  hasSet(service: ServiceInstance): boolean
  readonly timers: Timers
  readonly log: Logger
  readonly drivers?: typeof DRIVERS
}

/**
 * Keeps a check and the tag `primary` or `replica` on each instance of this node that names its database. Make it before the catalog
 * opens: it then takes the tags of the last run off before anybody sees them.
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

  /** Takes the tags off, because nobody keeps them true from now on. */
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

/** A reason that differs only in its figures can wait, like the output of any check. */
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
