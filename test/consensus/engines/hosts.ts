import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import type {
  Command,
  ConsensusClient,
  EngineName,
  EtcdSettings,
  SavedKeys,
} from '../../../consensus/client.ts'
import { EngineHost } from '../../../consensus/engines/engine-host.ts'
import type { PeerInfo } from '../../../consensus/members/formation.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { until } from '../../until.ts'
import { silent } from '../cluster.ts'
import { TestNetwork } from '../network.ts'
import { patientClient } from '../patient-client.ts'
import { MemoryStore } from '../storage/memory-store.ts'

export function session(id: string, { expiresAfterMs = 0, lockDelayMs = 0 } = {}): Command {
  const rest = { name: '', node: 'a', ttl: '', nodeChecks: [], serviceChecks: null }
  return {
    type: 'session.create',
    session: { id, behavior: 'release', expiresAfterMs, lockDelayMs, ...rest },
  }
}

export function acquire(key: string, session: string): Command {
  return { type: 'kv.acquire', key, session, value: new Uint8Array(), flags: 0n }
}

/** Nodes in one process that can use both engines. The network, gossip and stores are in memory; etcd is real. */
export class Hosts {
  readonly network = new TestNetwork()
  readonly running = new Map<string, EngineHost>()
  readonly etcd: EtcdSettings
  /** Nodes to which gossip tells nothing. */
  readonly deaf = new Set<string>()
  /** Nodes that start with the code of another commit. */
  readonly releases = new Map<string, typeof EngineHost>()
  /** What nodes have set aside after a takeover. */
  readonly setAside: [id: string, keys: SavedKeys][] = []
  /** The nodes that have told their listeners that they lead. */
  readonly leaders = new Set<string>()
  /** How long one of two nodes waits at its start for the other. */
  waitMs = 0
  readonly #t: Test
  readonly #engine: EngineName
  readonly #stores = new Map<string, MemoryStore>()
  #expect = 1

  constructor(t: Test, engine: EngineName, endpoints: readonly string[]) {
    this.#t = t
    this.#engine = engine
    const files = { caFile: null, certFile: null, keyFile: null, passwordFile: null }
    this.etcd = { ...files, endpoints, prefix: `/test/${randomUUID()}/`, user: null, allowOldVersion: true }
    const gossip = setInterval(() => {
      for (const host of this.running.values()) host.look()
    }, 50)
    t.teardown(async () => {
      clearInterval(gossip)
      await this.stop(...this.running.keys())
    })
  }

  /** Founds a cluster. `own`: settings in which single nodes differ. */
  async found(ids = 'abc', own: Record<string, Partial<EtcdSettings>> = {}): Promise<this> {
    this.#expect = ids.length
    await Promise.all([...ids].map((id) => this.start(id, own[id])))
    await this.leader()
    await until(() => [...ids].every((id) => this.client(id).status().peers.length === ids.length))
    return this
  }

  /** Starts a node, on the store that it had before. */
  async start(nodeId: string, etcd: Partial<EtcdSettings> = {}): Promise<void> {
    const store = this.store(nodeId)
    const pace = { tickMs: 30, snapshotEntries: 100 }
    const host = new (this.releases.get(nodeId) ?? EngineHost)(
      {
        ...pace,
        nodeId,
        bootstrapExpect: this.#expect,
        engine: this.#engine,
        etcd: { ...this.etcd, ...etcd },
      },
      {
        newStore: () => store,
        waitMs: async () => this.waitMs,
        setAside: async (keys) => void this.setAside.push([nodeId, keys]),
        directory: { peers: () => this.#peersOf(nodeId), seeds: () => [] },
        transport: this.network.transport(nodeId),
        log: silent.child({ nodeId }),
        clock: systemClock,
        random: Math.random,
        feedMetrics: null,
        metrics: null,
        onFatal: (error) => this.#t.error(error),
      },
    )
    host.client.onStatus(({ role }) => role === 'leader' && this.leaders.add(nodeId))
    await host.open()
    this.running.set(nodeId, host)
    await host.start()
  }

  /** Ends nodes without a word to the others. */
  async stop(...ids: readonly string[]): Promise<void> {
    const hosts = ids.map((id) => this.host(id))
    for (const id of ids) {
      this.running.delete(id)
      this.network.unplug(id)
    }
    await Promise.all(hosts.map((host) => host.stop()))
  }

  store(id: string): MemoryStore {
    const store = this.#stores.get(id) ?? new MemoryStore()
    this.#stores.set(id, store)
    return store
  }

  host(id: string): EngineHost {
    const host = this.running.get(id)
    if (host === undefined) throw new Error(`${id} does not run`)
    return host
  }

  client(id: string): ConsensusClient {
    return patientClient(this.host(id).client)
  }

  /** The one among these nodes that all of them see leading. */
  leader(ids = [...this.running.keys()]): Promise<string> {
    const statuses = () => ids.map((id) => this.client(id).status())
    return until(() => ids.find((id) => statuses().every(({ leader }) => leader === id)), {
      why: () =>
        JSON.stringify(statuses().map(({ leader, etcd, moving }) => [leader, etcd?.problem, moving])),
    })
  }

  /** Waits until a node says that it cannot use etcd, in these words. */
  async complains(id: string, words: RegExp): Promise<void> {
    const problem = () => this.client(id).status().etcd?.problem ?? ''
    await until(() => words.test(problem()), { within: 15_000, why: () => `${words}, not: ${problem()}` })
    this.#t.pass(problem())
  }

  #peersOf(own: string): PeerInfo[] {
    return [...this.running]
      .filter(([id]) => id !== own && !this.deaf.has(own))
      .map(([id, { client, provenEra: era }]) => ({
        id,
        era,
        alive: true,
        clusterId: client.status().clusterId,
        bootstrapExpect: this.#expect,
      }))
  }
}
