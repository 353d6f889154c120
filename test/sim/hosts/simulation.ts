import type { ConsensusStatus } from '../../../consensus/client.ts'
import { INDEXES_PER_ROUND } from '../../../consensus/pair/rounds.ts'
import { SimNetwork } from '../network.ts'
import { drawOptions } from '../options.ts'
import { resultOf, type SimResult } from '../simulation.ts'
import { check, SimFailure } from '../world.ts'
import { HostFaults } from './faults.ts'
import { SimHost } from './sim-host.ts'
import { TimedWorld } from './timed-world.ts'

const FAULTY_MS = 60_000
const CONVERGE_MS = 60_000
const WRITE_MEAN_MS = 1000
/** `cluster.bootstrap_expect` of each host: a pair with one voter, a pair with two, and three hosts. */
const SHAPES = [
  [1, 0],
  [0, 1],
  [2, 2],
  [3, 3, 3],
]

/** Two or three whole hosts, first under faults and then healed. Each write has its own key. */
class HostsSimulation {
  readonly #world: TimedWorld
  readonly #hosts: SimHost[] = []
  readonly #faults: HostFaults
  readonly #acknowledged: { readonly key: string; readonly index: number; readonly round: number }[] = []
  #lastRound = 0

  constructor(world: TimedWorld) {
    this.#world = world
    const network = new SimNetwork(world)
    this.#faults = new HostFaults(world, network, this.#hosts)
    const surroundings = {
      ...{ world, network, hosts: this.#hosts },
      onRewrite: (host: SimHost) => this.#faults.disturb(host),
      onStatus: (host: SimHost, status: ConsensusStatus) =>
        void this.#checkStatus(host, status).catch(world.fail),
    }
    for (const [i, expect] of world.random.pick(SHAPES).entries())
      this.#hosts.push(new SimHost(`n${i + 1}`, expect, surroundings))
  }

  async run(): Promise<SimResult> {
    const world = this.#world
    const result = await resultOf(world, () =>
      world.withTimers(() => this.#live().finally(() => this.#end())),
    )
    return { ...result, acknowledgedWrites: this.#acknowledged.length, answeredReads: 0 }
  }

  async #live(): Promise<void> {
    const world = this.#world
    for (const host of this.#hosts) world.after(0, () => void host.start(0))
    await this.#converge()
    for (const host of this.#hosts) this.#write(host).catch(world.fail)
    this.#faults.run().catch(world.fail)
    await world.runUntil(world.now + FAULTY_MS)
    world.faulty = false
    // By then the last takeovers and writes have ended.
    await world.runUntil(world.now + 8000)
    await this.#converge()
    await this.#checkWrites()
  }

  /** The timers that all hosts of a thread share must be gone before the next run. */
  async #end(): Promise<void> {
    this.#world.faulty = false
    for (const host of this.#hosts) host.crash()
    await new Promise((resolve) => process.nextTick(resolve))
  }

  async #write(host: SimHost): Promise<void> {
    const world = this.#world
    for (let count = 0; world.faulty; count++) {
      const key = `${host.id}/${count}`
      const { engine } = host
      const result = await engine?.client
        .propose({ type: 'kv.set', key, value: new Uint8Array(), flags: 0n })
        .catch(() => null)
      if (result?.ok && host.engine === engine) {
        this.#acknowledged.push({ key, index: result.index, round: host.stored.round })
        await this.#checkStatus(host, engine.client.status())
      }
      await world.sleep(world.random.exponential(WRITE_MEAN_MS))
    }
  }

  async #checkStatus(host: SimHost, { role, pair, appliedIndex, moving }: ConsensusStatus): Promise<void> {
    const { round } = host.stored
    this.#lastRound = Math.max(this.#lastRound, round)
    if (moving !== undefined) return
    const hasMissed = this.#hosts.some(({ stored }) => stored.round > round && stored.since < host.startedAt)
    const isOwnRound = host.stored.since > host.startedAt
    if (hasMissed && !isOwnRound) {
      this.#world.count('boot after a takeover')
      const isPatient = host.waitMs === Number.POSITIVE_INFINITY
      check(role !== 'leader' || !isPatient, 'a host that waits never leads on an old log', () => host.id)
      check(pair?.standing !== 'current', 'an old log is never called current', () => host.id)
    }
    const isBehind = appliedIndex < round * INDEXES_PER_ROUND
    check(!isBehind || pair?.standing === 'returning', 'an old state is never called current', () => host.id)
  }

  async #converge(): Promise<void> {
    const world = this.#world
    const end = world.now + CONVERGE_MS
    for (;;) {
      await world.runUntil(world.now + 500)
      const statuses = this.#hosts.map(({ engine }) => engine?.client.status())
      const leader = statuses.find((status) => status?.role === 'leader')
      const follows = (status?: ConsensusStatus) =>
        status?.peers.length === statuses.length &&
        status.leader === leader?.id &&
        status.appliedIndex === leader.lastLogIndex &&
        (status.pair?.standing ?? 'current') === 'current'
      if (this.#faults.isOver && statuses.every(follows)) return
      if (world.now > end) throw new SimFailure('hosts that reach each other agree', JSON.stringify(statuses))
    }
  }

  async #checkWrites(): Promise<void> {
    const writes = this.#acknowledged.toSorted((a, b) => a.round - b.round || a.index - b.index)
    for (const [i, { key, index }] of writes.entries())
      check(
        index > (writes[i - 1]?.index ?? 0),
        'indexes rise from round to round',
        () => `${key} at ${index}`,
      )
    const isSetAside = (key: string) => this.#hosts.some(({ setAside }) => setAside.has(key))
    const states = new Set<string>()
    for (const { id, engine, stored } of this.#hosts) {
      check(engine !== null && stored.round === this.#lastRound, 'the highest round wins', () => id)
      const { view } = await engine.client.read('stale')
      states.add(
        view
          .kvList('')
          .map(({ key, modifyIndex }) => `${key}@${modifyIndex}`)
          .join(),
      )
      for (const { key, round } of writes.filter(({ key }) => view.kvGet(key) === undefined)) {
        check(
          round < stored.round && isSetAside(key),
          'a write is kept, or set aside by a takeover',
          () => key,
        )
        this.#world.count('write set aside')
      }
    }
    check(states.size === 1, 'all hosts have the same keys', () => [...states].join('\n'))
  }
}

/** Runs the simulation of whole hosts for one seed. As on TCP, a link that works loses nothing. */
export function simulateHosts(
  seed: number,
  print: ((line: string) => void) | null = null,
): Promise<SimResult> {
  const options = { ...drawOptions(seed), loss: 0, duplication: 0, ordered: true }
  return new HostsSimulation(new TimedWorld(options, print)).run()
}
