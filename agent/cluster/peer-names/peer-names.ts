import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type { ConsensusClient } from '../../../consensus/client.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'
import { isClosed } from '../../security/access/announcement.ts'
import { levelOf } from '../levels/table.ts'

/** What this node last knew about another. */
export interface NamedPeer {
  readonly id: string
  readonly name: string
  readonly address: string
  /** Only a departure stays true without news. */
  readonly status: 'left' | 'unknown'
  /** What its release understands. A file of 0.2.0 lacks it. */
  readonly level?: number
  /** Whether it enforced access control. A file of an earlier release lacks it. */
  readonly isClosed?: boolean
}

interface PeerNamesCollaborators {
  readonly client: Pick<ConsensusClient, 'status' | 'onStatus'>
  readonly membership: Pick<Membership, 'get' | 'onChange'>
  readonly log: Logger
}

const FORMAT = 1
const FILE = 'peer-names.json'

/**
 * Remembers the names of nodes while they are in the Raft group or cordoned, in `<dataDir>/peer-names.json`. Raft knows only
 * ids, and the membership forgets a node some time after it went. The names are not in the log, because an operator needs
 * them most when there is no quorum.
 */
export class PeerNames {
  readonly #with: PeerNamesCollaborators
  readonly #file: KeptFile
  #peers = new Map<string, NamedPeer>()
  #unsubscribe: (() => void)[] = []

  constructor(options: { readonly dataDir: string }, collaborators: PeerNamesCollaborators) {
    this.#with = collaborators
    this.#file = new KeptFile({ path: join(options.dataDir, FILE), throttleMs: 1000 }, collaborators)
  }

  /** Never rejects: without its file the agent only lacks the names of absent nodes. */
  async start(): Promise<void> {
    const { client, membership } = this.#with
    await this.#file.load((text) => {
      this.#peers = decode(text)
    }, `${this.#file.path} cannot be read and is written anew`)
    this.#unsubscribe = [
      client.onStatus(() => this.#update()),
      membership.onChange((member) => this.#update(member)),
    ]
    this.#update()
  }

  async stop(): Promise<void> {
    for (const unsubscribe of this.#unsubscribe) unsubscribe()
    await this.#file.flush()
  }

  /** Undefined for a node that this agent has never seen, or no longer needs to name. */
  get(id: string): NamedPeer | undefined {
    return this.#peers.get(id)
  }

  /** @param changed may be gone from the membership already */
  #update(changed?: Member): void {
    const { client, membership } = this.#with
    const { peers, cordoned, leader, appliedIndex, lastLogIndex } = client.status()
    // A node that has just started does not know yet who is in the group or cordoned.
    const isCurrent = leader !== null && peers.length > 0 && appliedIndex >= lastLogIndex
    const next = new Map(isCurrent ? [] : this.#peers)
    for (const id of [...peers.map((peer) => peer.id), ...cordoned]) {
      const known = id === changed?.id ? changed : (membership.get(id) ?? this.#peers.get(id))
      if (known !== undefined) next.set(id, named(known, this.#peers.get(id)))
    }
    if (isDeepStrictEqual(next, this.#peers)) return
    this.#peers = next
    this.#file.save(() => `${JSON.stringify({ format: FORMAT, peers: [...next.values()] })}\n`)
  }
}

/** The names that an agent keeps in its data directory, by id. Rejects if there are none. */
export async function readPeerNames(dataDir: string): Promise<ReadonlyMap<string, NamedPeer>> {
  return decode(await readFile(join(dataDir, FILE), 'utf8'))
}

function named(peer: Member | NamedPeer, before?: NamedPeer): NamedPeer {
  const { id, name, address } = peer
  const status = peer.status === 'left' ? 'left' : 'unknown'
  const level = 'meta' in peer ? levelOf(peer) : peer.level
  // A starting agent announces how it stands on access control before it names its cluster, and may be wrong until then.
  const closed = 'meta' in peer ? (peer.meta.cluster ? isClosed(peer) : before?.isClosed) : peer.isClosed
  return {
    id,
    name,
    address,
    status,
    ...(typeof level === 'number' && { level }),
    ...(typeof closed === 'boolean' && { isClosed: closed }),
  }
}

function decode(text: string): Map<string, NamedPeer> {
  const { format, peers } = JSON.parse(text) as { format: unknown; peers: readonly NamedPeer[] }
  const isWhole = ({ id, name, address }: NamedPeer): boolean =>
    [id, name, address].every((field) => typeof field === 'string')
  if (format !== FORMAT || !peers.every(isWhole)) throw new Error('it has another form')
  return new Map(peers.map((peer) => [peer.id, named(peer)]))
}
