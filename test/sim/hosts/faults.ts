import { isConsensusError } from '../../../consensus/errors.ts'
import type { SimNetwork } from '../network.ts'
import { check } from '../world.ts'
import type { SimHost } from './sim-host.ts'
import type { TimedWorld } from './timed-world.ts'

const FAULT_MEANS_MS = [2500, 6000, 12_000]
/** The hand-over waits for two seconds, and the last writes take some more. */
const SHUTDOWN_MS_MAX = 3000
/** After this time without a fault, all hosts follow their leader. */
const SETTLED_MS = 6000

/** What happens to whole hosts: power cuts, shutdowns, partitions, and an operator who takes over at any time. */
export class HostFaults {
  readonly #world: TimedWorld
  readonly #network: SimNetwork
  readonly #hosts: readonly SimHost[]
  /** The faults that have begun and not ended. */
  #open = 0
  #changes = 0
  #changedAt = Number.NEGATIVE_INFINITY

  constructor(world: TimedWorld, network: SimNetwork, hosts: readonly SimHost[]) {
    this.#world = world
    this.#network = network
    this.#hosts = hosts
  }

  get isOver(): boolean {
    return this.#open === 0
  }

  /** Causes faults until the world heals. */
  async run(): Promise<void> {
    const { random } = this.#world
    const faults: readonly ((host: SimHost) => Promise<unknown>)[] = [
      (host) => this.#cutPower(host),
      (host) => this.#shutDown(host),
      (host) => this.#partition(host),
      () => {
        this.#world.count('all shut down')
        return Promise.all(this.#hosts.map((host) => this.#shutDown(host)))
      },
    ]
    const meanMs = random.pick(FAULT_MEANS_MS)
    while (this.#world.faulty) {
      random.pick(faults)(random.pick(this.#hosts)).catch(this.#world.fail)
      for (const host of this.#hosts.filter(() => random.chance(0.6)))
        this.#world
          .sleep(random.between(0, 3000))
          .then(() => this.#takeOver(host))
          .catch(this.#world.fail)
      await this.#world.sleep(random.exponential(meanMs))
    }
  }

  /** A rewrite is too short for a random fault to hit it. So its host may crash now, or the other one may boot. */
  disturb(host: SimHost): void {
    const { random, options, faulty } = this.#world
    if (!faulty) return
    this.#world.after(random.between(0, 2 * options.diskMeanMs), () => {
      if (random.chance(0.25)) this.#cutPower(host).catch(this.#world.fail)
      else if (random.chance(0.3)) for (const each of this.#hosts) void each.start(Number.POSITIVE_INFINITY)
    })
  }

  async #lasting(begin: () => unknown, end: () => unknown): Promise<void> {
    const { random } = this.#world
    this.#open++
    this.#changes++
    await begin()
    await this.#world.sleep(random.between(0, random.pick([500, 5000, 20_000])))
    await end()
    this.#open--
    this.#changedAt = this.#world.now
  }

  #boot(host: SimHost): Promise<void> {
    return host.start(this.#world.random.pick([0, 3000, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY]))
  }

  #cutPower(host: SimHost): Promise<void> {
    return this.#lasting(
      () => host.crash(),
      () => this.#boot(host),
    )
  }

  #partition({ id }: SimHost): Promise<void> {
    const cut = () => {
      this.#world.log('network', 'cut off', id)
      for (const other of this.#hosts) this.#network.breakConnection(id, other.id)
    }
    return this.#lasting(cut, () => this.#network.healAll())
  }

  async #shutDown(host: SimHost): Promise<void> {
    const { engine, id } = host
    if (engine === null) return
    const world = this.#world
    const { role, peers } = engine.client.status()
    const isSettled = this.isOver && world.now > this.#changedAt + SETTLED_MS
    const hasHeir = isSettled && role === 'leader' && peers.filter(({ voter }) => voter).length > 1
    world.log(id, 'shutdown')
    world.after(SHUTDOWN_MS_MAX, () => check(host.engine !== engine, 'a shutdown ends', () => id))
    const stop = async () => {
      const changes = this.#changes
      await engine.handOver()
      if (hasHeir && changes === this.#changes) {
        const { leader } = engine.client.status()
        check(leader !== null && leader !== id, 'a leader that shuts down hands over', () => id)
        world.count('leadership handed over')
      }
      await engine.stop()
      if (host.engine === engine) host.crash()
    }
    await this.#lasting(stop, () => this.#boot(host))
  }

  async #takeOver(host: SimHost): Promise<void> {
    const { engine, id } = host
    const [wasWhole, changes] = [this.isOver, this.#changes]
    try {
      if (!(await engine?.pair.takeOver(false)) || host.engine !== engine) return
    } catch (error) {
      if (host.engine === engine && !isConsensusError(error, 'CST_REFUSED')) throw error
      return this.#world.count('takeover refused')
    }
    this.#world.count('takeover')
    check(this.#hosts.length === 2, 'only one of two hosts takes over', () => id)
    check(!wasWhole || changes !== this.#changes, 'no takeover while the other host answers', () => id)
  }
}
