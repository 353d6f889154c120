import type { Socket } from 'node:net'
import type { Logger } from 'pino'
import type { CallOptions, ConsensusClient, RulesGuard } from '../../../consensus/client.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { announced, isClosed } from './announcement.ts'
import { ANYBODY, type Caller, type Peer, type ProjectNames, uniformCaller } from './caller.ts'
import { isShutOut } from './cluster-boundary.ts'
import { RightsChanged } from './errors.ts'
import { KnownCallers } from './known-callers.ts'
import type { Directory } from './state/directory.ts'
import { OwnAccessCopy } from './state/own-copy.ts'
import type { Purpose } from './state/records.ts'

const UNDECIDED = uniformCaller('undecided', 'unknown', false)
/** What `status` and `doctor` need to say why a node cannot join. */
const DIAGNOSING: readonly string[] = [
  'operator:read',
  'agent:read',
  'node:read',
  'service:read',
  'metrics:read',
]
const mayDiagnose = (right: string): boolean => DIAGNOSING.includes(right)
const DIAGNOSER: Caller = {
  ...ANYBODY,
  scope: 'diagnosing',
  may: mayDiagnose,
  mayBelow: mayDiagnose,
  maySome: mayDiagnose,
}
/** How long a starting node waits to hear from its cluster before it trusts what it knew when it stopped. */
const LISTEN_MS = 3_000
const TIMER_MS_MAX = 2 ** 31 - 1

interface AccessOptions {
  readonly node: string
  readonly dataDir: string
  /** This node denies by default, whatever the cluster says. */
  readonly isRequired: boolean
  /** It was told to join other nodes. */
  readonly joins: boolean
  readonly listenMs?: number
}

interface AccessCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'status' | 'onStatus'>
  readonly membership: Pick<Membership, 'members' | 'onChange'>
  readonly log: Logger
  /** Unix milliseconds. */
  readonly wall: () => number
}

/**
 * `listening`: the node has just started and has had no news. `behind`: there are rules, and it lacks them. `foreign`: its
 * peers have rules, and it belongs to another cluster. `alone`: it is new, and has not heard from the cluster that it is to join.
 */
type AccessStatus = 'off' | 'on' | 'listening' | 'behind' | 'foreign' | 'alone'

/** Decides on this node who may do what, from its own copy of the rules. Start it before anything listens. */
export class AccessControl {
  /** Whether this node runs projects. Set it before the start. */
  runsProjects = false
  /** Lists what is called after each project. The feature of projects sets it before the start. */
  projectNames: () => readonly ProjectNames[] = () => []
  readonly #options: AccessOptions
  readonly #with: AccessCollaborators
  readonly #copy: OwnAccessCopy
  readonly #peers = new WeakMap<Socket, Peer>()
  readonly #listeners = new Listeners()
  readonly #stops: (() => void)[] = []
  #callers: KnownCallers
  #status: AccessStatus = 'off'
  #isListening = false
  /** Whether it is to join a cluster of which it knows nothing yet. */
  #isNew: boolean
  /** `lost`: it has been without a leader, and may be far behind. `asking`: it has one again, and waits for the newest rules. */
  #contact: 'kept' | 'lost' | 'asking' = 'kept'
  #expiry: NodeJS.Timeout | undefined

  constructor(options: AccessOptions, collaborators: AccessCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#isNew = options.joins
    this.#copy = new OwnAccessCopy(options.dataDir, { ...collaborators, onChange: this.#review })
    this.#callers = new KnownCallers(this.#copy.directory, collaborators.wall, () => this.projectNames())
  }

  async start(): Promise<void> {
    const { client, membership } = this.#with
    this.#isListening = this.#options.joins || client.status().peers.length > 1
    const timer = setTimeout(() => {
      this.#isListening = false
      this.#review()
    }, this.#options.listenMs ?? LISTEN_MS)
    this.#stops.push(() => clearTimeout(timer))
    await this.#copy.start()
    const unfollow = membership.onChange((member) => {
      if (this.#status !== 'off' || isClosed(member)) this.#review()
    })
    this.#stops.push(unfollow, client.onStatus(this.#review))
    this.#review()
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop()
    clearTimeout(this.#expiry)
    await this.#copy.stop()
  }

  /** Name of this node. */
  get node(): string {
    return this.#options.node
  }

  get status(): AccessStatus {
    return this.#status
  }

  /** The names of the nodes that run projects, or did so when they last ran. */
  get projectHosts(): readonly string[] {
    const recorded = this.directory.records['project-host'].keys()
    return [...new Set([...recorded, ...(this.runsProjects ? [this.node] : [])])].sort()
  }

  /** Whether the cluster has a source or a secret, so that the ways to any token or key must be closed as with projects. */
  get hasSourcesOrSecrets(): boolean {
    return this.#copy.hasGuarded
  }

  /** Whether there are rules that this node does not have. It refuses everybody but root then. */
  get lacksRules(): boolean {
    return this.#status === 'behind' || this.#status === 'foreign'
  }

  /** Whether a leader has confirmed the rules of this node since its start. */
  get isConfirmed(): boolean {
    return this.#copy.basis === 'leader'
  }

  get #isSwitchedOn(): boolean {
    return this.directory.onSince('access') !== null || this.#options.isRequired
  }

  /** The tokens, policies and roles as this node has them. */
  get directory(): Directory {
    return this.#copy.directory
  }

  /** The directory with every change that was acknowledged before this call. @throws ConsensusError as `read` */
  current(call: CallOptions): Promise<Directory> {
    return this.#copy.current(call)
  }

  /** The guard for the writes of a caller who is judged now. Its `recheck` throws `RightsChanged`, or as `current`. */
  guard(secret: string | null, socket: Socket): RulesGuard {
    const { scope } = this.identify(secret, socket)
    return {
      index: this.#copy.seenIndex,
      recheck: async (call) => {
        await this.current(call)
        if (this.identify(secret, socket).scope !== scope) throw new RightsChanged()
      },
    }
  }

  /** Tells who is calling. It never waits and never throws. A secret counts before the peer of the connection. */
  identify(secret: string | null, socket: Socket): Caller {
    const peer = secret === null ? this.#peers.get(socket) : undefined
    if (this.#status === 'off') return peer === undefined ? ANYBODY : { ...ANYBODY, name: peer.name }
    if (peer?.isOperator === true) return uniformCaller('peer', peer.name, true)
    if (this.#status === 'alone') return DIAGNOSER
    if (this.#status !== 'on') return UNDECIDED
    if (secret !== null) return this.#callers.withSecret(secret)
    return peer === undefined ? this.forPurpose('default') : this.#callers.asPeer(peer)
  }

  /** Who a caller is by the rules that this node has, as if access control were on. It decides nothing. */
  identifyByRules(secret: string | null, socket: Socket): Caller {
    if (secret !== null) return this.#callers.withSecret(secret)
    const peer = this.#peers.get(socket)
    if (peer?.isOperator === true) return uniformCaller('peer', peer.name, true)
    return peer === undefined ? this.#callers.forPurpose('default', this.node) : this.#callers.asPeer(peer)
  }

  /** Requests without a secret on this connection come from `peer`. */
  vouch(socket: Socket, peer: Peer): void {
    this.#peers.set(socket, peer)
  }

  /** Whom `vouch` has named for a connection. */
  peerOf(socket: Socket): Peer | undefined {
    return this.#peers.get(socket)
  }

  /** The rights that a node has for a purpose of its own. */
  forPurpose(purpose: Purpose, node = this.node): Caller {
    if (this.lacksRules) return UNDECIDED
    return this.#isSwitchedOn ? this.#callers.forPurpose(purpose, node) : ANYBODY
  }

  /** The rights of the token whose secret has this `hashSecret`. */
  withSecretHash(secretHash: string): Caller {
    if (this.lacksRules) return UNDECIDED
    return this.#isSwitchedOn ? this.#callers.withSecretHash(secretHash) : ANYBODY
  }

  /** Whether nodes may announce only the services that their tokens may register. */
  get restrictsServices(): boolean {
    return this.directory.onSince('access') !== null && this.directory.onSince('services') !== null
  }

  /** Whether the catalog shows a service that this node announces. */
  mayAnnounce(node: string, service: string): boolean {
    return !this.restrictsServices || this.forPurpose('agent', node).may('service:write', service)
  }

  /** Calls `listener` when anybody's rights may have changed, also by expiry. Returns a function that stops it. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /**
   * Waits for news that could turn a refusal into a permission: the token may have been made through another node a moment
   * ago. Without a leader the own copy counts at once. Never rejects.
   */
  async catchUp(call: CallOptions): Promise<void> {
    while (this.#status === 'listening') {
      const { promise, resolve } = Promise.withResolvers<void>()
      await promise.finally(this.onChange(resolve))
    }
    if (this.#status !== 'behind' && this.#with.client.status().leader === null) return
    await this.current(call).catch(() => {})
  }

  readonly #review = (): void => {
    this.#followLeader()
    const next = this.#judge()
    if (next !== 'listening') this.#isListening = false
    if (next === this.#status && this.directory === this.#callers.directory) return
    this.#status = next
    this.#callers = new KnownCallers(this.directory, this.#with.wall, () => this.projectNames())
    this.#tell()
  }

  /** Keeps `#contact` up to date while access control is off. */
  #followLeader(): void {
    if (this.#with.client.status().leader === null) this.#contact = 'lost'
    else if (this.#contact === 'lost' && !this.#isSwitchedOn) {
      this.#contact = 'asking'
      const end = (contact: 'kept' | 'lost') => () => {
        if (this.#contact === 'asking') this.#contact = contact
      }
      this.current({}).then(end('kept'), end('lost'))
    }
  }

  #judge(): AccessStatus {
    const { basis, directory, hasFailed } = this.#copy
    const status = this.#with.client.status()
    if (isShutOut(this.#with.membership.members(), status)) return 'foreign'
    // The change that it could not read may revoke a token, or switch access control on.
    if (hasFailed) return 'behind'
    if (this.#isSwitchedOn || basis === 'unusable') {
      if (basis === 'file') return this.#isListening ? 'listening' : 'on'
      // A new node that is half-way through the log would accept tokens that were revoked later.
      return basis === 'leader' ? 'on' : 'behind'
    }
    const { id, clusterId } = status
    // A node that follows a leader learns of the switch from the log. One that was cut off may need long for the log that it has missed.
    if (basis === 'leader' && this.#contact === 'kept' && this.#status === 'off') return 'off'
    const others = this.#with.membership
      .members()
      .filter(
        ({ id: other, meta }) => other !== id && meta.cluster && meta.cluster === (clusterId ?? meta.cluster),
      )
    // Gossip brings the catalog sooner than the log brings the rules, so it also says that there are rules.
    const knownIndex = Math.max(this.#copy.seenIndex, directory.index)
    if (others.some((member) => announced(member).onSince > knownIndex)) return 'behind'
    const hasHeard = basis === 'leader' || others.some(({ status }) => status === 'alive')
    if (clusterId !== null || hasHeard || this.#seesFounder(id)) this.#isNew = false
    if (this.#isListening && !hasHeard) return 'listening'
    return this.#isNew ? 'alone' : 'off'
  }

  /** Whether another node waits to found a cluster, which then has no rules yet. */
  #seesFounder(ownId: string): boolean {
    return this.#with.membership
      .members()
      .some(({ id, status, meta }) => id !== ownId && status === 'alive' && Number(meta.expect) > 0)
  }

  #tell(): void {
    const now = this.#with.wall()
    const waitMs = this.directory.records.token
      .values()
      .reduce(
        (least, { expiresAt }) => (expiresAt > now ? Math.min(least, expiresAt - now) : least),
        Infinity,
      )
    clearTimeout(this.#expiry)
    if (waitMs < Infinity)
      this.#expiry = setTimeout(() => this.#tell(), Math.min(waitMs, TIMER_MS_MAX)).unref()
    this.#listeners.notify()
  }
}
