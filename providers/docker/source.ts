import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { CatalogError } from '../../discovery/catalog/errors.ts'
import type { LocalCatalog, ServiceInstance } from '../../discovery/catalog/types.ts'
import { catalogCheck } from '../../discovery/health/check-state.ts'
import { maintenanceCheck, SET_ASIDE } from '../../discovery/health/maintenance.ts'
import { dropRegistration } from '../../discovery/health/registration.ts'
import type { CheckDefinition, HealthRunner } from '../../discovery/health/types.ts'
import type { HostPort } from '../../discovery/host-port.ts'
import type { Timer, Timers } from '../../runtime/clock.ts'
import { Listeners } from '../../runtime/listeners.ts'
import { within } from '../../runtime/wait.ts'
import { type CalledPorts, namesOfContainer, projectOfContainer } from './catalog/called.ts'
import {
  engineCheck,
  engineCheckId,
  portProbeDefinition,
  portProbeId,
  probeDefinition,
  probeId,
} from './catalog/checks.ts'
import type { ContainerPlace } from './catalog/endpoints.ts'
import { nameInstances } from './catalog/naming.ts'
import type { Share } from './catalog/shares.ts'
import { Starts } from './catalog/starts.ts'
import type { Translation } from './catalog/translate.ts'
import { Translations } from './catalog/translations.ts'
import type { EngineEvent } from './engine/events.ts'
import type { ContainerEngine } from './engine/types.ts'
import { COMPOSE_LABELS } from './labels/compose-labels.ts'
import type { DockerProblem } from './labels/problem.ts'
import { type Mask, WITHHOLD } from './masking/mask.ts'
import { DockerMetrics } from './metrics.ts'
import { DockerWatcher, type EngineStanding, type WatcherOptions } from './watcher.ts'

/** Settings of the Docker source. */
interface DockerSourceOptions {
  /** Name of this node, part of the ids of its instances. */
  readonly node: string
  readonly exposeByDefault: boolean
  /** Whether this agent may restart containers whose labels ask for it. */
  readonly mayRestart: boolean
  /** Whether this agent may start and stop containers that run once in the cluster. */
  readonly mayRunOnce: boolean
  /** Networks whose addresses other hosts can reach directly. */
  readonly routableNetworks: readonly string[]
  /** Address at which other hosts reach published ports; null = the address in this node's record. */
  readonly address: string | null
  /** The setting `providers.reach.tunnels`. Default off. */
  readonly tunnels?: () => boolean
  /** What a project has decided for a container, by its id. Call `refresh` after a change. */
  readonly shareOf?: (container: string) => Share | undefined
  /** Whether the host has booted since the engine last answered an agent. Default false. */
  readonly hasBooted?: boolean
  readonly watcher?: WatcherOptions
}

/** What the source works with. */
interface DockerSourceCollaborators {
  readonly engine: ContainerEngine
  readonly local: LocalCatalog
  readonly health: Pick<HealthRunner, 'put' | 'remove' | 'definitions'>
  readonly timers: Timers
  /** In [0, 1). */
  readonly random: () => number
  readonly log: Logger
  readonly metrics?: Registry
}

/** A container, and what the source has made of it. */
export interface ContainerFate {
  readonly translation: Translation
  /** Id of its instance; null if it has none. */
  readonly instance: string | null
  /** All known problems, including those reported by the catalog. */
  readonly problems: readonly DockerProblem[]
  readonly stopping: boolean
}

/** How long the engine may be away before its instances show it. */
const AWAY_MS = 5_000
/** How long a starting agent waits for the first scan. */
const FIRST_LOOK_MS = 3_000

/**
 * Keeps the instances of this node's containers in its record. A change travels like this: the engine reports an event, the
 * watcher (`watcher.ts`) inspects the container, `translate.ts` turns it into an instance by its labels and ports,
 * `starts.ts` holds it back until it listens, `naming.ts` gives the instance its id, and this class puts it into the record,
 * from where gossip spreads it. It never touches instances of another source. While the engine is away, the instances stay and
 * their ports are probed instead, because the containers may well keep running.
 */
export class DockerSource {
  readonly #options: DockerSourceOptions
  readonly #with: DockerSourceCollaborators
  readonly #watcher: DockerWatcher
  readonly #starts: Starts
  readonly #translations = new Translations()
  /** For each entry of the record, the translated service and the share from which it was made. */
  readonly #origins = new WeakMap<ServiceInstance, readonly [Translation['service'], Share | undefined]>()
  readonly metrics: DockerMetrics
  readonly #listeners = new Listeners()
  readonly #eventListeners = new Listeners<[EngineEvent]>()
  #fates: readonly ContainerFate[] = []
  /** Problems that have been logged, by container and text. */
  #said = new Set<string>()
  /** Ids of the containers whose output was withheld when they were last put into the record. */
  #withheld: ReadonlySet<string> = new Set()
  #away: Timer | null = null
  #running = false
  #called: CalledPorts = new Map()

  constructor(options: DockerSourceOptions, collaborators: DockerSourceCollaborators) {
    const { engine, timers, random, log } = collaborators
    this.#options = options
    this.#with = collaborators
    this.metrics = new DockerMetrics(collaborators.metrics, {
      connected: () => this.#watcher.standing.connected,
      containers: () => this.#watcher.containers.size,
      instances: () => this.#fates.filter(({ instance }) => instance !== null).length,
      problems: () => this.#fates.reduce((sum, { problems }) => sum + problems.length, 0),
    })
    const onChange = () => this.#changed()
    const onEvent = (event: EngineEvent) => this.#eventListeners.notify(event)
    const watched = { engine, timers, random, log, metrics: this.metrics, onChange, onEvent }
    this.#watcher = new DockerWatcher(options.watcher ?? {}, watched)
    this.#starts = new Starts({ timers, onChange })
  }

  /** Resolves once the containers are in the record, or after three seconds if the engine is slow. Never rejects. */
  async start(): Promise<void> {
    this.#running = true
    await this.#watcher.start()
    await within(this.#with.timers, FIRST_LOOK_MS, this.#watcher.firstLook, () => {})
  }

  /** Stops watching. The instances stay in the record, because the containers keep running without the agent. */
  async stop(): Promise<void> {
    this.#running = false
    this.#away?.cancel()
    this.#away = null
    this.#starts.stop()
    await this.#watcher.stop()
  }

  get standing(): EngineStanding {
    return this.#watcher.standing
  }

  /** Every container of the last scan, by name. */
  fates(): readonly ContainerFate[] {
    return this.#fates
  }

  /** Where this host reaches a TCP port of the running container of an instance, published or not; else null. */
  placeOf(instance: string, containerPort: number): HostPort | null {
    const place = this.#fates
      .find((fate) => fate.instance === instance)
      ?.translation.places.get(containerPort)
    return place === undefined ? null : { host: place.address, port: place.port }
  }

  /**
   * The mask for what a container answers to a check: the container of the check's service, or the one in which the check runs a
   * program. Null if the check asks no container of this engine.
   */
  maskFor({ kind, serviceId }: CheckDefinition): Mask | null {
    const { containers, standing } = this.#watcher
    if (kind.type === 'docker') {
      const all = [...containers.values()]
      const named = all.find(({ name }) => name === kind.container)
      const found = named ?? all.find(({ id }) => id.startsWith(kind.container))
      return found?.mask ?? (standing.info === null ? WITHHOLD : null)
    }
    const source = this.#with.local.record().services.get(serviceId)?.source
    return source?.kind === 'docker' ? (containers.get(source.id)?.mask ?? WITHHOLD) : null
  }

  /** Reads the containers of a Compose project again, after their secrets have become known. */
  remask(project: string): void {
    for (const { id, labels } of this.#watcher.containers.values())
      if (labels[COMPOSE_LABELS.project] === project) this.#watcher.inspectAgain(id)
  }

  /** Tells whether a container of `fates` has just been removed. That list follows a moment later. */
  isRemoved(id: string): boolean {
    return this.#watcher.isRemoved(id)
  }

  /** Reads a container without the usual wait for further events. */
  inspectNow(id: string): void {
    this.#watcher.inspectAgain(id)
  }

  /** As `DockerWatcher.setEarlyPass`. */
  setEarlyPass(id: string, startedAt: string, hasPassed: boolean): void {
    this.#watcher.setEarlyPass(id, startedAt, hasPassed)
  }

  /** Lists the containers with these names in the catalog, because middlewares call them. */
  setCalled(called: CalledPorts): void {
    if (isDeepStrictEqual(called, this.#called)) return
    this.#called = called
    this.refresh()
  }

  /** The projects that have a container with this name here, in any state. */
  projectsWith(name: string): readonly string[] {
    return [...this.#watcher.containers.values()]
      .filter((each) => namesOfContainer(each).includes(name))
      .map(projectOfContainer)
  }

  /** Translates the containers again, after a setting or a share has changed. */
  refresh(): void {
    if (this.#watcher.standing.connected) this.#changed()
  }

  /** Fires when `fates` or `standing` may have changed. Returns the way to stop. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Fires for each event of the engine, before `fates` reflects it. Returns the way to stop. */
  onEvent(listener: (event: EngineEvent) => void): () => void {
    return this.#eventListeners.add(listener)
  }

  #changed(): void {
    if (!this.#running) return
    try {
      if (this.#watcher.standing.connected) this.#apply()
      else this.#engineAway()
    } catch (error) {
      this.#with.log.error({ err: error }, 'the containers could not be brought into the catalog')
    }
    this.#listeners.notify()
  }

  /** Brings the record in line with the containers. */
  #apply(): void {
    this.#away?.cancel()
    this.#away = null
    const { local } = this.#with
    const translations = this.#starts.apply(this.#translate())
    const before = local.record().services
    const nameless = translations.flatMap(({ container, service }) =>
      service === null
        ? []
        : [{ containerId: container.id, containerName: container.name, service: service.name }],
    )
    const ids = nameInstances(this.#options.node, nameless, before.values())
    const kept = new Set(ids.values())
    for (const { id, source } of before.values()) {
      if (source?.kind === 'docker' && !kept.has(id)) dropRegistration(this.#with, id)
    }
    const fates = new Map(this.#fates.map((fate) => [fate.instance, fate]))
    this.#fates = translations.map((translation) => {
      const id = ids.get(translation.container.id)
      return this.#put(translation, id, fates.get(id ?? ''))
    })
    this.#withheld = new Set(
      translations.flatMap(({ container }) => (container.mask === WITHHOLD ? [container.id] : [])),
    )
    this.#sayProblems()
  }

  #translate(): Translation[] {
    const { exposeByDefault, mayRestart, mayRunOnce, tunnels, address, routableNetworks } = this.#options
    return this.#translations.of(this.#watcher.containers, {
      exposeByDefault,
      mayRestart,
      mayRunOnce,
      tunnels: tunnels?.() ?? false,
      nodeAddress: address ?? this.#with.local.record().address,
      routableNetworks: new Set(routableNetworks),
      called: this.#called,
    })
  }

  #put(translation: Translation, id: string | undefined, before: ContainerFate | undefined): ContainerFate {
    const { container, service, problems } = translation
    const stopping = this.#watcher.isStopping(container.id)
    if (service === null || id === undefined) return { translation, instance: null, problems, stopping }
    const { local } = this.#with
    const previous = local.record().services.get(id)
    // An ended container no longer shows where it was published.
    const where = translation.isComplete || previous === undefined ? service : placeOf(previous)
    const share = this.#options.shareOf?.(container.id)
    const canary = typeof share === 'object' && {
      labels: { ...service.labels, 'constellation.canary': String(share.canary) },
    }
    const instance: ServiceInstance = { ...service, ...where, ...canary, id }
    try {
      const [formerService, formerShare] = (previous && this.#origins.get(previous)) ?? []
      // The record checks and amends what it is given, which costs too much to repeat for every container at each event.
      if (service !== formerService || !isDeepStrictEqual(share, formerShare)) {
        local.putService(instance)
        this.#origins.set(local.record().services.get(id) as ServiceInstance, [service, share])
      }
      this.#setAside(id, share === 'none')
      const check = engineCheck(instance, stopping ? STOPPING : translation)
      // What a HEALTHCHECK prints can wait. That a container has ended after all, or runs again, cannot.
      const isNews = stopping !== before?.stopping || translation.condition !== before.translation.condition
      const isReleased = this.#withheld.has(container.id) && container.mask !== WITHHOLD
      local.putCheck(check, { isNews: isNews || isReleased })
      this.#putProbe(instance, translation)
      return { translation, instance: id, problems, stopping }
    } catch (error) {
      if (!(error instanceof CatalogError)) throw error
      // Without its checks the instance would count as passing.
      dropRegistration(this.#with, id)
      const refused: DockerProblem = {
        code: 'refused',
        about: container.name,
        message: `the catalog does not take it: ${error.message}`,
      }
      return { translation, instance: null, problems: [...problems, refused], stopping }
    }
  }

  /** Maintenance keeps all clients away, also those of DNS. One that an operator has asked for stays as it is. */
  #setAside(instance: string, isAside: boolean): void {
    const { local } = this.#with
    const check = maintenanceCheck(instance, SET_ASIDE)
    const present = local.record().checks.get(check.id)
    if (isAside && present === undefined) local.putCheck({ ...check, isSetAside: true })
    else if (!isAside && present?.isSetAside) local.removeCheck(check.id)
  }

  #putProbe(instance: ServiceInstance, { probe }: Translation): void {
    const { local } = this.#with
    const id = probeId(instance.id)
    this.#dropCheck(portProbeId(instance.id))
    // An ended container needs no check. It gets the check back when it runs again.
    if (probe === null) this.#dropCheck(id)
    else this.#run(probeDefinition(instance.id, probe, local.record().checks.get(id)?.status ?? 'critical'))
  }

  #dropCheck(id: string): void {
    const { health, local } = this.#with
    // A check that this run may not resume is only in the record.
    if (!health.remove(id)) local.removeCheck(id)
  }

  /** Runs a check, unless it is already running. */
  #run(definition: CheckDefinition): void {
    const { health, local } = this.#with
    const running = health.definitions().find(({ id }) => id === definition.id)
    if (
      running !== undefined &&
      isDeepStrictEqual({ ...running, initialStatus: definition.initialStatus }, definition)
    )
      return
    if (!local.record().checks.has(definition.id)) {
      local.putCheck(catalogCheck(definition, { status: definition.initialStatus, output: '' }))
    }
    health.put(definition)
  }

  #engineAway(): void {
    const { timers } = this.#with
    const { sinceMs, info } = this.#watcher.standing
    const leftMs = sinceMs + AWAY_MS - timers.now()
    if (leftMs > 0) {
      this.#away ??= timers.after(leftMs, () => {
        this.#away = null
        this.#changed()
      })
      return
    }
    for (const instance of [...this.#with.local.record().services.values()]) {
      if (instance.source?.kind !== 'docker') continue
      if (this.#options.hasBooted && info === null) this.#watchAfterBoot(instance)
      else this.#watchWithoutEngine(instance)
    }
  }

  /** The containers may have started although the engine does not answer this agent. So an instance counts once its port answers. */
  #watchAfterBoot(instance: ServiceInstance): void {
    const place = instance.endpoints?.[0]?.protocol === 'tcp' ? this.#mainPlace(instance) : null
    if (place === null) return
    this.#run(portProbeDefinition(instance.id, place, 'critical'))
    const output = 'the engine has not answered since the host booted'
    this.#with.local.putCheck(engineCheck(instance, { status: 'warning', output }))
  }

  /** While the engine is away, a critical instance stays critical, and the ports of the others are probed from outside. */
  #watchWithoutEngine(instance: ServiceInstance): void {
    const { local, health } = this.#with
    const check = local.record().checks.get(engineCheckId(instance.id))
    if (check === undefined || check.status === 'passing') {
      const output = `the engine does not answer; before that: ${check?.output ?? 'not known'}`
      local.putCheck(engineCheck(instance, { status: 'warning', output }))
    }
    const isProbed = health.definitions().some(({ id }) => id === probeId(instance.id))
    const [main] = instance.endpoints ?? []
    if (isProbed || check?.status === 'critical' || main?.protocol !== 'tcp') return
    const place = this.#mainPlace(instance)
    if (place !== null) this.#run(portProbeDefinition(instance.id, place, 'passing'))
  }

  /** Where this host reaches the main port. Null if the engine has not told yet and the address in the catalog is that of a label or a tunnel. */
  #mainPlace({ id, labels, address, port, endpoints }: ServiceInstance): ContainerPlace | null {
    const fate = this.#fates.find(({ instance }) => instance === id)
    if (fate !== undefined) return fate.translation.place
    return labels?.['constellation.address'] === undefined && endpoints?.[0]?.problem === undefined
      ? { address, port }
      : null
  }

  #sayProblems(): void {
    const { log } = this.#with
    const said = new Set<string>()
    for (const { translation, problems } of this.#fates) {
      const { id, name } = translation.container
      for (const { message } of problems) {
        const key = `${id} ${message}`
        if (!this.#said.has(key)) log.warn({ container: name }, `container ${name}: ${message}`)
        said.add(key)
      }
    }
    this.#said = said
  }
}

/** The check of a container that has been told to stop and has not ended yet. */
export const STOPPING = { status: 'critical', output: 'it is asked to end' } as const

function placeOf({ address, port, endpoints }: ServiceInstance): Partial<ServiceInstance> {
  return { address, port, ...(endpoints === undefined ? {} : { endpoints }) }
}
