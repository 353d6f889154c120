import { randomUUID } from 'node:crypto'
import { messageOf } from '../../../../runtime/errors.ts'
import { pause } from '../../../../runtime/wait.ts'
import type { Host } from '../../../contract/host.ts'
import type { DrillReport, DrillState, RouteReport } from './answers.ts'
import type { DrilledHost } from './drilled-host.ts'
import type { DrillKeys } from './keys.ts'
import type { Probe, Probes } from './probes.ts'
import { routesAndPorts } from './text.ts'
import { SILENCE_MS } from './timing.ts'

const LOOK_MS = 1000
/** The drain's TTL reaches this far beyond the time limit, so that the routes are judged while the host is still out. */
const MARGIN_MS = 2000
/** For how long the routes are probed after the host's return: longer while one is down. */
const RETURN_MS = { min: 5000, max: 30_000 }

interface DrillCollaborators {
  readonly host: Host
  readonly drilled: DrilledHost
  /** It holds the lock already. */
  readonly keys: DrillKeys
  readonly probes: Probes
}

/** One drill, from the baseline to the report. It runs in the agent that sends the requests. */
export class Drill {
  readonly id: string
  readonly #durationMs: number
  readonly #with: DrillCollaborators
  /** Its reason says why the drill ends early. */
  readonly #interrupted = new AbortController()
  readonly #fetched = Promise.withResolvers<void>()
  #askedAt = performance.now()
  #progress: string
  #results: ReadonlyMap<Probe, RouteReport['result']> = new Map()
  #dependents: DrillReport['dependents'] = []
  #report: DrillReport | null = null

  constructor(durationMs: number, collaborators: DrillCollaborators) {
    this.id = `${collaborators.host.mesh.id}.${randomUUID()}`
    this.#durationMs = durationMs
    this.#with = collaborators
    this.#progress = `baseline: probing ${routesAndPorts(collaborators.probes.active.map(({ target }) => ({ protocol: target.port?.protocol })))}`
  }

  /** Returns where it stands. The drill goes on only while somebody calls this. */
  poll(): DrillState {
    this.#askedAt = performance.now()
    if (this.#report !== null) this.#fetched.resolve()
    return { id: this.id, progress: this.#progress, report: this.#report }
  }

  /** Resolves when a poll has got the report. */
  get fetched(): Promise<void> {
    return this.#fetched.promise
  }

  interrupt(reason: string): void {
    this.#interrupted.abort(reason)
  }

  /** Resolves when the report is ready. It never rejects. */
  async run(): Promise<void> {
    const { host, drilled, keys, probes } = this.#with
    const { signal } = this.#interrupted
    const { name } = drilled.member
    const before = new Map(drilled.projects().map((each) => [each.name, each.hosts]))
    const over = new AbortController()
    const background = [this.#watch(over.signal)]
    host.log.info({ drilled: name }, 'a drill begins')
    try {
      await this.#prepare(signal)
      background.push(probes.run(over.signal))
      await this.#takeOut(signal)
    } catch (error) {
      this.interrupt(messageOf(error))
    }
    const interruption = signal.aborted ? String(signal.reason) : null
    const state = await keys.undrain().catch(() => 'expiring' as const)
    this.#progress = `ending: putting ${name} back`
    await this.#awaitRoutes(signal)
    over.abort()
    await Promise.allSettled(background)
    // The lock expires if this fails.
    await keys.unlock().catch(() => {})
    host.log.info({ drilled: name, interruption }, 'the drill has ended')
    this.#report = {
      interruption,
      host: state,
      intervalMs: probes.intervalMs,
      routes: probes.all.map((probe) => this.#reportOf(probe)),
      dependents: this.#dependents,
      moved: (host.views.hostsOfProjects?.() ?? [])
        .filter((each) => before.has(each.name) && !each.hosts.includes(name))
        .map(({ name, hosts, failsBack }) => ({
          name,
          hosts,
          newHosts: hosts.filter((each) => !before.get(name)?.includes(each)),
          failsBack,
        })),
    }
  }

  async #prepare(signal: AbortSignal): Promise<void> {
    const { drilled, probes } = this.#with
    const hasRoutes = (): boolean => probes.active.some(({ target }) => !target.port)
    const hadRoutes = hasRoutes()
    await probes.takeBaseline(signal)
    signal.throwIfAborted()
    if (hadRoutes && !hasRoutes()) throw new Error('no route answers, so the host was not taken out')
    // A job or a deploy may have begun meanwhile.
    const obstacles = await drilled.obstacles({ holdsLock: true })
    if (obstacles.length > 0) throw new Error(`the host was not taken out: ${obstacles.join('; ')}`)
    signal.throwIfAborted()
  }

  async #takeOut(signal: AbortSignal): Promise<void> {
    const { drilled, keys, probes } = this.#with
    const { name } = drilled.member
    const endsAt = performance.now() + this.#durationMs
    const leftMs = (): number => Math.max(0, endsAt - performance.now())
    // An only copy keeps its visitors. It takes no outage to learn that it depends on its host.
    if (!(await keys.drain(drilled.onlyCopies(), leftMs() + MARGIN_MS)))
      throw new Error(`somebody has cordoned ${name}`)
    while (leftMs() > 0) {
      // An election may fail a renewal. If the drain has expired meanwhile, the next renewal tells.
      if (!(await keys.renewDrain(leftMs() + MARGIN_MS).catch(() => true)))
        throw new Error(`somebody has cordoned or uncordoned ${name}, or its drain has expired`)
      const pending = drilled.toBeDrained()
      this.#progress = pending.length > 0 ? `draining: ${pending.join('; ')}` : `out: ${name} is drained`
      await pause(Math.min(LOOK_MS, leftMs()), signal)
      signal.throwIfAborted()
    }
    if (!this.#with.host.client.status().draining.includes(drilled.member.id))
      throw new Error(`the drain of ${name} has ended early`)
    const pending = drilled.toBeDrained()
    if (pending.length > 0) throw new Error(`the time is up, but ${pending.join('; ')}. Try a longer --for`)
    this.#results = drilled.resultsOf(probes.all)
    this.#dependents = drilled.dependents()
    if (await drilled.isInPublicDns())
      throw new Error(
        `the time is up, but public DNS still points to ${name}; see \`constellation dns status\``,
      )
  }

  async #awaitRoutes(signal: AbortSignal): Promise<void> {
    const endsAt = performance.now() + RETURN_MS.max
    await pause(RETURN_MS.min, signal)
    while (
      !signal.aborted &&
      performance.now() < endsAt &&
      this.#with.probes.all.some(({ tally }) => tally.isDown)
    )
      await pause(LOOK_MS, signal)
  }

  /** Keeps the lock, and interrupts the drill when its command is gone or the cluster needs the host. */
  async #watch(over: AbortSignal): Promise<void> {
    const { host, drilled, keys } = this.#with
    const living = host.membership.members().filter(({ status }) => status === 'alive')
    const cordonedBefore = new Set([drilled.member.id, ...host.client.status().cordoned])
    while (!over.aborted) {
      const { cordoned } = host.client.status()
      for (const { id, name } of living) {
        const status = host.membership.get(id)?.status
        if (status !== 'alive' && status !== 'suspect') this.interrupt(`${name} has failed or stopped`)
        if (cordoned.includes(id) && !cordonedBefore.has(id)) this.interrupt(`somebody has cordoned ${name}`)
      }
      if (performance.now() - this.#askedAt > SILENCE_MS) this.interrupt('the command has fallen silent')
      if (!(await keys.renewLock().catch(() => true))) this.interrupt('the reboot lock has expired')
      await pause(LOOK_MS, over)
    }
  }

  #reportOf(probe: Probe): RouteReport {
    const { target, tally, baseline, whyNotProbed } = probe
    const result = tally.isDown ? 'down' : (this.#results.get(probe) ?? 'unknown')
    return {
      name: target.name,
      ...(target.port && { protocol: target.port.protocol }),
      result,
      baseline,
      whyNotProbed,
      ...tally.figures,
    }
  }
}
