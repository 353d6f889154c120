import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from 'pino'
import {
  type CallOptions,
  type ConsensusClient,
  REVOKED_PREFIX,
  type StateView,
} from '../../../consensus/client.ts'
import type { Libp2pMesh } from '../../../discovery/mesh/libp2p-mesh.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'
import { isLike } from '../access/state/records.ts'

/** A host whose identity is out for good. */
export interface RevokedHost {
  readonly id: string
  readonly name: string
  /** ISO 8601. */
  readonly since: string
  /** Fingerprints of the cluster keys that it holds. */
  readonly keys: readonly string[]
}

const EXAMPLE: RevokedHost = { id: '', name: '', since: '', keys: [''] }

interface ListCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'propose'>
  readonly mesh: Pick<Libp2pMesh, 'id' | 'revoked'>
  readonly log: Logger
}

/**
 * This node's copy of the revoked hosts, which it hands to the mesh. The copy only grows. It is kept in `revoked.json`, because
 * the mesh listens before a restarted node has the state. Start it before the mesh.
 */
export class RevokedList {
  readonly #with: ListCollaborators
  readonly #file: KeptFile
  readonly #hosts = new Map<string, RevokedHost>()
  #unwatch = (): void => {}

  constructor(dataDir: string, collaborators: ListCollaborators) {
    this.#with = collaborators
    this.#file = new KeptFile({ path: join(dataDir, 'revoked.json'), throttleMs: 0 }, collaborators)
  }

  async start(): Promise<void> {
    const { client } = this.#with
    await this.#load()
    const follow = async (): Promise<void> => this.#take((await client.read('stale')).view)
    this.#unwatch = client.watch({ kind: 'prefix', prefix: REVOKED_PREFIX }, follow)
    await follow()
  }

  async stop(): Promise<void> {
    this.#unwatch()
    await this.#file.flush()
  }

  /** By id. */
  get hosts(): ReadonlyMap<string, RevokedHost> {
    return this.#hosts
  }

  /** Makes the decision, unless it was made before. @throws ConsensusError as `propose` */
  async add(host: RevokedHost, call: CallOptions): Promise<void> {
    const entry = { key: REVOKED_PREFIX + host.id, value: Buffer.from(JSON.stringify(host)), flags: 0n }
    await this.#with.client.propose({ type: 'kv.set', ...entry, cas: 0 }, call)
  }

  /** Whether this node refuses the identity, also after a restart. @throws ConsensusError as `read`, errors of the disk */
  async confirms(id: string, call: CallOptions): Promise<boolean> {
    if (!this.#hosts.has(id)) this.#take((await this.#with.client.read('default', call)).view)
    await this.#file.flush()
    return this.#hosts.has(id)
  }

  #take(view: StateView): void {
    for (const { value } of view.kvList(REVOKED_PREFIX)) {
      const host = parsed(EXAMPLE, value)
      if (host === null || this.#hosts.has(host.id)) continue
      this.#enforce(host)
      this.#with.log.warn({ peer: host.id }, `${host.name} is revoked`)
      this.#file.save(() => JSON.stringify([...this.#hosts.values()]))
    }
  }

  #enforce(host: RevokedHost): void {
    this.#hosts.set(host.id, host)
    if (host.id !== this.#with.mesh.id) this.#with.mesh.revoked.add(host.id)
  }

  async #load(): Promise<void> {
    const { path } = this.#file
    try {
      const hosts = parsed([EXAMPLE], await readFile(path))
      if (hosts === null) throw new Error('it holds no list of hosts')
      for (const host of hosts) this.#enforce(host)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
      this.#with.log.warn({ err: error }, `cannot use ${path}: the revoked hosts are read from the log again`)
    }
  }
}

function parsed<T>(example: T, bytes: Uint8Array): T | null {
  try {
    const value: T = JSON.parse(Buffer.from(bytes).toString())
    return isLike(example, value) ? value : null
  } catch {
    return null
  }
}
