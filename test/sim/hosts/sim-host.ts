import { pino } from 'pino'
import type { ConsensusStatus, EtcdSettings } from '../../../consensus/client.ts'
import { EngineHost } from '../../../consensus/engines/engine-host.ts'
import type { PeerInfo } from '../../../consensus/members/formation.ts'
import { roundOf } from '../../../consensus/pair/rounds.ts'
import type { LogStore } from '../../../consensus/storage/log-store.ts'
import { type Transport, TransportError } from '../../../consensus/transport/transport.ts'
import { abortable } from '../../../runtime/wait.ts'
import { MemoryStore } from '../../consensus/storage/memory-store.ts'
import type { SimNetwork } from '../network.ts'
import { SimFailure } from '../world.ts'
import type { TimedWorld } from './timed-world.ts'

const log = pino({ enabled: false })

interface Surroundings {
  readonly world: TimedWorld
  readonly network: SimNetwork
  readonly hosts: readonly SimHost[]
  /** Called when a host begins to rewrite its store. */
  readonly onRewrite: (host: SimHost) => void
  readonly onStatus: (host: SimHost, status: ConsensusStatus) => void
}

/** One host: all of `consensus/` on a simulated disk and network. */
export class SimHost {
  readonly id: string
  engine: EngineHost | null = null
  startedAt = 0
  /** How long this run waits for the other host. */
  waitMs = 0
  /** The round on its disk, and when the rewrite that stored it began. */
  stored = { round: 0, since: 0 }
  /** The keys that it has set aside. */
  readonly setAside = new Set<string>()
  readonly #expect: number
  readonly #with: Surroundings
  readonly #disk = new MemoryStore()
  #run = 0
  #rewritesSince: number | null = null
  #onMessage: Parameters<Transport['onMessage']>[0] = () => {}
  #onRequest: Parameters<Transport['onRequest']>[0] | null = null

  constructor(id: string, bootstrapExpect: number, surroundings: Surroundings) {
    this.id = id
    this.#expect = bootstrapExpect
    this.#with = surroundings
  }

  async start(waitMs: number): Promise<void> {
    if (this.engine !== null) return
    const { world } = this.#with
    const run = ++this.#run
    const isAlive = () => run === this.#run
    const onFatal = ({ stack }: Error) =>
      isAlive() && world.fail(new SimFailure('no host fails', `${this.id}: ${stack}`))
    const { snapshotEntries, keepEntries } = world.options
    const engine = new EngineHost(
      {
        nodeId: this.id,
        bootstrapExpect: this.#expect,
        engine: 'raft',
        etcd: {} as EtcdSettings,
        snapshotEntries,
        keepEntries,
      },
      {
        ...{ log, onFatal, random: world.random.next, metrics: null, feedMetrics: null },
        clock: { now: () => world.now, wall: () => world.now },
        newStore: () => this.#store(isAlive),
        transport: this.#transport(isAlive),
        directory: { peers: () => this.#gossip(), seeds: () => [] },
        waitMs: async () => waitMs,
        setAside: ({ records }) =>
          this.#write(isAlive, async () => {
            world.count('state set aside')
            for (const { key } of records) this.setAside.add(key)
          }),
      },
    )
    Object.assign(this, { engine, waitMs, startedAt: world.now })
    world.log(this.id, 'boot', String(waitMs))
    await engine.open().catch(onFatal)
    if (!isAlive()) return
    engine.client.onStatus((status) => isAlive() && this.#notice(status))
    this.#notice(engine.client.status())
    await engine.start().catch(onFatal)
  }

  #notice(status: ConsensusStatus): void {
    const { world, onRewrite, onStatus } = this.#with
    world.log(
      this.id,
      status.role,
      status.term,
      status.leader ?? '',
      status.pair?.standing ?? '',
      `round ${this.stored.round}`,
    )
    if (status.moving === undefined) this.#rewritesSince = null
    else if (this.#rewritesSince === null) {
      this.#rewritesSince = world.now
      onRewrite(this)
    }
    onStatus(this, status)
  }

  /** kill -9: nothing that this run still does reaches the disk or the network. */
  crash(): void {
    if (this.engine === null) return
    if (this.#rewritesSince !== null) this.#with.world.count('crash during a rewrite')
    this.#with.world.log(this.id, 'off')
    this.#run++
    this.#onRequest = null
    this.#rewritesSince = null
    this.engine.stop().catch(() => {})
    this.engine = null
  }

  #reaches({ id, engine }: SimHost): boolean {
    return engine !== null && !this.#with.network.isCut(this.id, id)
  }

  #gossip(): PeerInfo[] {
    return this.#with.hosts
      .filter((host) => host !== this && this.#reaches(host))
      .map((host) => ({
        id: host.id,
        alive: true,
        clusterId: host.engine?.client.status().clusterId ?? null,
        era: host.engine?.provenEra ?? 0,
        bootstrapExpect: host.#expect,
      }))
  }

  /** A crash may come before a write, or between the write and the news of it. */
  async #write(isAlive: () => boolean, write: () => Promise<void>): Promise<void> {
    const { world } = this.#with
    await world.sleep(world.random.between(0, world.options.diskMeanMs))
    if (isAlive()) await write()
    await world.sleep(world.random.between(0, world.options.diskMeanMs))
  }

  #store(isAlive: () => boolean): LogStore {
    const disk = this.#disk
    const later = (write: () => Promise<void>) => this.#write(isAlive, write)
    return {
      open: () => disk.open(),
      close: () => disk.close(),
      recover: () => disk.recover(),
      readSnapshot: () => disk.readSnapshot(),
      setPledge: (pledge) => later(() => disk.setPledge(pledge)),
      // Only the commit index is written without a sync. Here it is always lost.
      write: async (write) => (write.sync ? later(() => disk.write(write)) : undefined),
      saveSnapshot: (...args) => later(() => disk.saveSnapshot(...args)),
      installSnapshot: (...args) => later(() => disk.installSnapshot(...args)),
      initialise: (identity, ...rest) =>
        later(() => {
          this.stored = { round: roundOf(identity.era ?? 0), since: this.#rewritesSince ?? 0 }
          return disk.initialise(identity, ...rest)
        }),
    }
  }

  #transport(isAlive: () => boolean): Transport {
    const { world, network, hosts } = this.#with
    const hostOf = (id: string) => hosts.find((host) => host.id === id) as SimHost
    return {
      isConnected: (peer) => this.#reaches(hostOf(peer)),
      send: (to, payload) => {
        if (isAlive()) network.send(this.id, to, () => hostOf(to).#onMessage(this.id, payload))
        return true
      },
      request: (to, payload, { timeoutMs, signal }) => {
        const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
        const lost = () => reject(new TransportError('unknown', 'no answer'))
        const peer = hostOf(to)
        const ask = () => {
          const run = peer.#run
          const answer = (bytes: Uint8Array) =>
            run === peer.#run && network.send(to, this.id, () => resolve(bytes))
          peer.#onRequest?.(this.id, payload).then(answer, lost)
        }
        world.after(timeoutMs, lost)
        if (isAlive()) network.send(this.id, to, ask)
        if (signal !== undefined) abortable(promise, signal).catch(lost)
        return promise
      },
      onMessage: (handler) => {
        this.#onMessage = handler
      },
      onRequest: (handler) => {
        this.#onRequest = handler
      },
    }
  }
}
