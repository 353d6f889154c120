import { join } from 'node:path'
import type { Logger } from 'pino'
import { type CallOptions, type ConsensusClient, REVOKED_PREFIX } from '../../../consensus/client.ts'
import { parseLike } from '../../../consensus/records/json.ts'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import type { Libp2pMesh } from '../../../discovery/mesh/libp2p-mesh.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'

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
  readonly #records: RecordMap<RevokedHost>

  constructor(dataDir: string, collaborators: ListCollaborators) {
    this.#with = collaborators
    this.#file = new KeptFile({ path: join(dataDir, 'revoked.json'), throttleMs: 0 }, collaborators)
    this.#records = new RecordMap(
      { prefix: REVOKED_PREFIX, decode: ({ value }) => parseLike(EXAMPLE, value) },
      { ...collaborators, onChange: () => this.#take() },
    )
  }

  /** @throws what the first read throws, so that the mesh does not listen without the list */
  async start(): Promise<void> {
    const warning = `cannot use ${this.#file.path}: the revoked hosts are read from the log again`
    await this.#file.load((text) => this.#load(text), warning)
    await this.#records.refresh('stale')
    await this.#records.start()
  }

  async stop(): Promise<void> {
    await this.#records.stop()
    await this.#file.flush()
  }

  /** By id. */
  get hosts(): ReadonlyMap<string, RevokedHost> {
    return this.#hosts
  }

  /** Commits the revocation, unless that was done before. @throws ConsensusError as `propose` */
  async add(host: RevokedHost, call: CallOptions): Promise<void> {
    await this.#records.at(host.id).write(host, call, 0)
  }

  /** Whether this node refuses the identity, also after a restart. @throws ConsensusError as `read`, errors of the disk */
  async confirms(id: string, call: CallOptions): Promise<boolean> {
    if (!this.#hosts.has(id)) await this.#records.refresh('default', call)
    await this.#file.flush()
    return this.#hosts.has(id)
  }

  #take(): void {
    for (const host of this.#records.values.values()) {
      if (this.#hosts.has(host.id)) continue
      this.#enforce(host)
      this.#with.log.warn({ peer: host.id }, `${host.name} is revoked`)
      this.#file.save(() => JSON.stringify([...this.#hosts.values()]))
    }
  }

  #enforce(host: RevokedHost): void {
    this.#hosts.set(host.id, host)
    if (host.id !== this.#with.mesh.id) this.#with.mesh.revoked.add(host.id)
  }

  #load(text: string): void {
    const hosts = parseLike([EXAMPLE], text)
    if (hosts === null) throw new Error('it holds no list of hosts')
    for (const host of hosts) this.#enforce(host)
  }
}
