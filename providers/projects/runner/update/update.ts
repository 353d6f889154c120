import { abortable } from '../../../../runtime/wait.ts'
import type { DataPlace } from '../../project.ts'
import type { DataItem } from '../../version.ts'
import type { Share } from '../collaborators.ts'
import type { ProjectContainer } from '../containers.ts'
import type { Site } from '../copy-context.ts'
import { stopsFirst } from '../decisions.ts'
import { removeNetworks, renewNetworks } from '../networks/networks.ts'
import type { Plan, ServicePlan } from '../plan/plan.ts'
import { forgetAddresses, noteAddresses, outdatedOf } from './neighbours.ts'
import { type Progress, Replacement } from './replacement.ts'
import { awaitKept } from './trial.ts'

/** A version that is ready to run here. */
export interface Opened {
  readonly plan: Plan
  readonly data: readonly DataItem[]
  readonly places: Readonly<Record<string, DataPlace>>
}

/** What a copy is to run. */
export interface Target {
  readonly main: Opened
  readonly beside: (Opened & { readonly percent: number }) | null
  readonly isRepair: boolean
  readonly tell: (text: string) => void
}

interface Milestones {
  readonly started: PromiseWithResolvers<readonly ProjectContainer[]>
  readonly serving: PromiseWithResolvers<void>
}

/** Makes the containers of a copy those of its target. Services go side by side, each as soon as its dependencies allow. */
export class Update {
  /** The longest time for which a service had no container, in milliseconds. */
  downMs: number | null = null
  /** Whether a service has got new containers for good. */
  hasSwitched = false
  readonly #site: Site
  readonly #target: Target
  readonly #progress: Progress
  readonly #milestones: ReadonlyMap<string, Milestones>
  /** The ids of the containers of the target. */
  readonly #needed = new Set<string>()
  /** The ids of the containers that may know an address which is gone. */
  readonly #outdated = new Set<string>()
  #draining: Promise<void> | null = null

  constructor(site: Site, target: Target) {
    this.#site = site
    this.#target = target
    this.#milestones = new Map(
      target.main.plan.services.map(({ name }) => [
        name,
        { started: Promise.withResolvers(), serving: Promise.withResolvers() },
      ]),
    )
    this.#progress = {
      ...target,
      wanted: new Set(),
      outdated: this.#outdated,
      started: new Set(),
      drainCopy: (signal) => (this.#draining ??= this.#drainCopy(signal)),
      wasDown: (ms) => {
        this.downMs = Math.max(this.downMs ?? 0, Math.round(ms))
      },
    }
  }

  /** After an error the containers are as it has left them: see `retreat`. @throws ProjectError, DockerError, NotYet */
  async run(signal: AbortSignal): Promise<void> {
    const site = this.#site
    const { main, beside, isRepair, tell } = this.#target
    site.isDrained = false
    await this.#takeStock(signal)
    const stoppedMs = await renewNetworks(site, main.plan, this.#progress, signal)
    const before = await site.containers.list(signal)
    if (!isRepair) await noteAddresses(site, main.plan, before)
    const failure = new AbortController()
    const trials = AbortSignal.any([signal, failure.signal])
    const names = new Set([main, beside].flatMap((each) => each?.plan.services.map(({ name }) => name) ?? []))
    const update = (name: string) =>
      this.#service(name, before, trials, signal).catch((error) => failure.abort(error))
    await Promise.all([...names].map(update))
    trials.throwIfAborted()
    if (stoppedMs !== null) this.#progress.wasDown(site.with.timers.now() - stoppedMs)
    if (!isRepair) await awaitKept(site, [...this.#needed], signal)
    if (site.isDrained) {
      site.isDrained = false
      await site.steer([], null)
      await site.applied(await site.containers.list(signal), signal)
    }
    const rest = (await site.containers.list(signal)).filter(({ id }) => !this.#needed.has(id))
    if (rest.some(({ isUp }) => isUp)) tell('stopping the services that were removed')
    await this.#retire(rest, signal)
    await forgetAddresses(site)
    await removeNetworks(site, [main.plan, ...(beside ? [beside.plan] : [])], signal)
    await site.memory.change({ done: site.memory.now.done.filter((each) => this.#progress.wanted.has(each)) })
  }

  /** Gets to know the containers that others have made, or that were made before this host lost its memory. */
  async #takeStock(signal: AbortSignal): Promise<void> {
    const { containers, memory } = this.#site
    const all = await containers.list(signal)
    await memory.forget(
      Object.keys(memory.now.containers).filter((id) => !all.some((each) => each.id === id)),
    )
    const stopped = all.filter((each) => this.#site.tracked(each)?.isStopped)
    if (!this.#target.isRepair) await memory.track(stopped, { isStopped: false })
    for (const container of all.filter((each) => this.#site.tracked(each) === undefined)) {
      // Compose may have been ended before it had connected all the networks.
      if (container.inputs !== null && container.state === 'created') {
        await containers.remove(container, signal)
        continue
      }
      const plain = container.inputs === null && { plainPolicy: container.policy }
      await memory.track([container], { isProven: container.isUp, ...plain })
    }
  }

  /** @param trials also ends when another service fails; what is healthy by then still replaces its predecessor */
  async #service(
    name: string,
    before: readonly ProjectContainer[],
    trials: AbortSignal,
    signal: AbortSignal,
  ) {
    const site = this.#site
    const { main, beside, tell } = this.#target
    const [service, other] = [main, beside].map((each) =>
      each?.plan.services.find((one) => one.name === name),
    )
    const isRunning = before.some((each) => each.service === name && each.isUp)
    const own = service && (await this.#main(service, isRunning, trials, signal))
    const mayRunTwice =
      !(service && this.#stopsFirst(service, main)) && other && beside && !this.#stopsFirst(other, beside)
    if (mayRunTwice && other.isRouted) {
      const share = beside.percent > 0 ? { canary: beside.percent } : 'none'
      const second = this.#replacement(other, beside, share, new Map())
      if (second.inputs !== own?.inputs) {
        await second.start(trials)
        await second.prove(trials)
        await this.#serve(second, signal)
      }
    }
    if (service === undefined) return
    const old = (await site.containers.list(signal)).filter(
      (each) => each.service === name && !this.#needed.has(each.id),
    )
    if (old.some(({ isUp }) => isUp)) tell(`draining the old "${name}"`)
    await this.#retire(old, signal)
    // Only now can a dependent be sure that the name of the service leads to the new version.
    this.#milestones.get(name)?.serving.resolve()
  }

  async #main(service: ServicePlan, isRunning: boolean, trials: AbortSignal, signal: AbortSignal) {
    const joined = new Map<string, string>()
    const needs = service.after.flatMap((each) => {
      const milestones = this.#milestones.get(each.service)
      return milestones === undefined ? [] : [{ ...each, ...milestones }]
    })
    for (const { service: other, mustBeReady, started, serving } of needs) {
      const [first] = await abortable(started.promise, trials)
      const isJoined = service.joins.includes(other)
      if (isJoined && first !== undefined) joined.set(other, first.id)
      // What runs already can wait. Without this one the other may never get healthy, as when it answers on the other's port.
      if (mustBeReady || (isRunning && !isJoined)) await abortable(serving.promise, trials)
    }
    if (isRunning) await this.#awaitAddresses(service, trials)
    const replacement = this.#replacement(service, this.#target.main, null, joined)
    await replacement.start(trials)
    this.#milestones.get(service.name)?.started.resolve(replacement.containers)
    await replacement.prove(trials)
    for (const { serving } of needs) await abortable(serving.promise, trials)
    this.hasSwitched ||= this.#progress.started.has(service.name) && !service.isJob
    await this.#serve(replacement, signal)
    return replacement
  }

  /** Waits until the services that one relies on have their final addresses, and notes which of its containers know others. */
  async #awaitAddresses({ name, reliesOn }: ServicePlan, trials: AbortSignal): Promise<void> {
    for (const other of reliesOn)
      await abortable(this.#milestones.get(other)?.serving.promise ?? Promise.resolve(), trials)
    if (this.#target.isRepair || reliesOn.length === 0) return
    for (const id of await outdatedOf(this.#site, name, trials)) this.#outdated.add(id)
  }

  async #serve(replacement: Replacement, signal: AbortSignal): Promise<void> {
    for (const { id } of replacement.containers) this.#needed.add(id)
    await replacement.serve(signal)
  }

  #replacement(service: ServicePlan, opened: Opened, share: Share | null, joined: Map<string, string>) {
    const site = this.#site
    const labels = site.isGuarded ? site.with.fence.labels(site.name) : {}
    const surroundings = { project: site.name, places: opened.places, labels, joined }
    const goal = {
      plan: opened.plan,
      service,
      surroundings,
      share,
      stopsFirst: this.#stopsFirst(service, opened),
    }
    return new Replacement(site, goal, this.#progress)
  }

  #stopsFirst(service: ServicePlan, { data }: Opened): boolean {
    const { isGuarded, project, memory } = this.#site
    return stopsFirst(service, data, isGuarded || project.placement.isOnce || memory.now.isFenced)
  }

  /** Those of plain Compose only stop: they come back if the first version fails, on this host or another. */
  async #retire(containers: readonly ProjectContainer[], signal: AbortSignal): Promise<void> {
    if (containers.length === 0) return
    await this.#site.drain(containers, signal)
    await this.#site.stop(containers, signal)
    await this.#site.remove(
      containers.filter(({ inputs }) => inputs !== null),
      signal,
    )
  }

  async #drainCopy(signal: AbortSignal): Promise<void> {
    const site = this.#site
    if (!site.with.isServedElsewhere(site.project)) return
    const running = (await site.containers.list(signal)).filter(({ isUp }) => isUp)
    site.isDrained = true
    await site.steer([], null)
    await site.applied(running, signal)
  }
}
