import { randomBytes } from 'node:crypto'
import { type ConsensusClient, INVITATION_PREFIX, type StateView } from '../../../../consensus/client.ts'
import { Keyring, SIGNATURE_BYTES } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { JoinError, refusal } from '../errors.ts'
import type { Invitation, Terms, Use } from '../messages.ts'
import { ID_BYTES, type JoinToken, secretOf } from '../token.ts'

const DAY_MS = 24 * 60 * 60_000
/** Most uses of all invitations that have not expired. It bounds the keys and the list. */
export const SLOTS_MAX = 1000
const EMPTY = new Uint8Array()
const NEW_ONE = 'run "constellation invite" on a member for a new one'

/** What is signed about an invitation. It never changes. */
interface Charter extends Pick<Invitation, 'uses' | 'name' | 'by' | 'expires'>, Pick<Terms, 'choices'> {
  readonly timerIndex: number
  readonly slotsIndex: number
  /** The secret of a prepared token, in hex, XORed with the one that the cluster key derives for its id. */
  readonly maskedSecret?: string
}

/** An invitation as the store has it now. */
interface Stored {
  readonly invitation: Invitation
  readonly charter: Charter
  readonly freeSlot: string | undefined
}

interface InvitationsCollaborators {
  readonly client: Pick<ConsensusClient, 'propose' | 'read' | 'status'>
  /** The cluster keys, the primary first. */
  readonly keys: () => readonly Uint8Array[]
  /** The wall clock in milliseconds. */
  readonly now: () => number
}

/**
 * The invitations of the cluster. Each is a `timer` key that expires, one slot key for each use, and a signed `charter`.
 *
 * A node of an older release lets anybody write these keys, so a signature alone would not do: somebody could put an earlier
 * signed value back. But nobody can write with an earlier log index. The charter names the indexes of timer and slots, and they
 * count only while they still have them. So any write can only end an invitation or use it up.
 *
 * Every method throws ConsensusError without a leader.
 */
export class Invitations {
  readonly #node: string
  readonly #with: InvitationsCollaborators

  constructor(options: { readonly node: string }, collaborators: InvitationsCollaborators) {
    this.#node = options.node
    this.#with = collaborators
  }

  /**
   * Makes an invitation that lasts no longer than `clusterKey` is installed.
   * @param prepared a token that exists already, and is to redeem it
   * @throws JoinError if there are too many
   */
  async create(
    { uses, ttlMs, name, choices }: Terms,
    clusterKey: Uint8Array,
    prepared?: Pick<JoinToken, 'id' | 'secret'>,
  ): Promise<Invitation> {
    const { client, now } = this.#with
    await this.#sweep()
    const open = (await this.list()).filter(({ state }) => state !== 'revoked')
    if (open.reduce((sum, each) => sum + each.uses, uses) > SLOTS_MAX) {
      throw refusal(
        `all invitations together may admit ${SLOTS_MAX} hosts: end some with "constellation invite revoke"`,
      )
    }
    const id = prepared?.id ?? randomBytes(ID_BYTES).toString('hex')
    const blank = { value: EMPTY, flags: 0n }
    // The timer comes first, because the sweep of another node deletes whatever has none.
    const timer = await client.propose({ type: 'kv.set', key: keyOf(id, 'timer'), ...blank, ttlMs })
    const operations = slotsOf(id, uses).map((key) => ({ verb: 'set' as const, key, ...blank }))
    const slots = await client.propose({ type: 'kv.txn', operations })
    const shown = { uses, name, by: this.#node, expires: new Date(now() + ttlMs).toISOString() }
    const charter: Charter = {
      ...shown,
      timerIndex: timer.index,
      slotsIndex: slots.index,
      ...(choices && { choices }),
      ...(prepared && { maskedSecret: xor(prepared.secret, secretOf(id, clusterKey)).toString('hex') }),
    }
    const key = keyOf(id, 'charter')
    await client.propose({ type: 'kv.set', key, value: this.#seal(key, charter, [clusterKey]), flags: 0n })
    return { id, ...shown, state: 'open', usedBy: [] }
  }

  /** What the secret of an invitation is under each cluster key. Strangers cause this call, so it asks no other node. */
  async secretsOf(id: string): Promise<readonly Uint8Array[]> {
    const { view } = await this.#with.client.read('stale')
    const masked = this.#unseal<Charter>(view, keyOf(id, 'charter'))?.maskedSecret
    const derived = this.#with.keys().map((key) => secretOf(id, key))
    return masked === undefined ? derived : derived.map((mask) => xor(Buffer.from(masked, 'hex'), mask))
  }

  /** Those that have not expired, in the order in which they will. */
  async list(): Promise<readonly Invitation[]> {
    const { view } = await this.#with.client.read('consistent')
    return idsIn(view)
      .flatMap((id) => this.#read(view, id)?.invitation ?? [])
      .sort((a, b) => a.expires.localeCompare(b.expires))
  }

  /** Ends an invitation. It stays listed for an hour, so that a latecomer learns why. @throws JoinError for an unknown id */
  async revoke(id: string): Promise<Invitation> {
    const found = (await this.list()).find((each) => each.id === id)
    if (found === undefined)
      throw refusal('there is no such invitation, or it has expired: see "constellation invite list"')
    const value = Buffer.from('revoked')
    await this.#with.client.propose({
      type: 'kv.set',
      key: keyOf(id, 'timer'),
      value,
      flags: 0n,
      ttlMs: DAY_MS / 24,
    })
    return { ...found, state: 'revoked' }
  }

  /** The invitation, if this identity may redeem it or has done so. @throws JoinError with the reason why not */
  async check(id: string, peer: string): Promise<Stored> {
    const stored = this.#read((await this.#with.client.read('consistent')).view, id)
    if (stored === null) throw refusal(`invitation ${id} has expired: ${NEW_ONE}`)
    const { state, usedBy } = stored.invitation
    if (state === 'revoked') throw refusal(`invitation ${id} was revoked: ${NEW_ONE}`)
    if (state === 'open' || usedBy.some((use) => use.peer === peer)) return stored
    const last = usedBy.at(-1)
    const how = last === undefined ? 'is used up' : `was used by ${last.name} at ${last.at}`
    throw refusal(`invitation ${id} ${how}: ${NEW_ONE}`)
  }

  /**
   * Binds one use to an identity; one that has a use keeps it. `approve` sees the uses before this one, and may throw.
   * @throws JoinError as `check`
   */
  async redeem(
    id: string,
    { peer, name }: Omit<Use, 'at'>,
    approve: (invitation: Invitation) => void,
  ): Promise<void> {
    const { client, keys, now } = this.#with
    // Every lost race takes a slot away, so `check` ends the loop before its bound does.
    for (let attempt = 0; attempt < SLOTS_MAX; attempt++) {
      const { invitation, charter, freeSlot: key } = await this.check(id, peer)
      approve(invitation)
      if (key === undefined || invitation.usedBy.some((use) => use.peer === peer)) return
      const value = this.#seal(key, { peer, name, at: new Date(now()).toISOString() }, keys())
      const { ok } = await client.propose({
        type: 'kv.txn',
        operations: [
          { verb: 'check-index', key: keyOf(id, 'timer'), index: charter.timerIndex },
          { verb: 'cas', key, value, flags: 0n, index: charter.slotsIndex },
        ],
      })
      if (ok) return
    }
    throw new JoinError('JON_LATER', `invitation ${id} could not be redeemed`)
  }

  #read(view: StateView, id: string): Stored | null {
    const charter = this.#unseal<Charter>(view, keyOf(id, 'charter'))
    const timer = view.kvGet(keyOf(id, 'timer'))
    if (charter === null || timer === undefined) return null
    const { timerIndex, slotsIndex, maskedSecret: _, choices: __, ...shown } = charter
    // A new leader gives the timer its full time again. The date bounds that, with room for the clocks of other nodes.
    const slackMs = charter.by === this.#node ? 0 : DAY_MS
    if (this.#with.now() > Date.parse(charter.expires) + slackMs) return null
    const slots = slotsOf(id, charter.uses)
    const freeSlot = slots.find((key) => view.kvGet(key)?.modifyIndex === slotsIndex)
    const usedBy = slots.flatMap((key) => this.#unseal<Use>(view, key) ?? [])
    const isRunning = timer.modifyIndex === timerIndex && timer.ttl?.renewIndex === timerIndex
    const state = !isRunning ? 'revoked' : freeSlot === undefined ? 'used' : 'open'
    return { charter, freeSlot, invitation: { id, ...shown, state, usedBy } }
  }

  /** Deletes what expired invitations have left. */
  async #sweep(): Promise<void> {
    const { client } = this.#with
    const { view } = await client.read('consistent')
    const ended = idsIn(view).filter((id) => view.kvGet(keyOf(id, 'timer')) === undefined)
    const operations = ended
      .slice(0, SLOTS_MAX)
      .map((id) => ({ verb: 'delete-tree' as const, key: keyOf(id, '') }))
    if (operations.length > 0) await client.propose({ type: 'kv.txn', operations })
  }

  /** The number of signatures, the signatures, and the content as JSON. */
  #seal(key: string, content: Charter | Use, keys: readonly Uint8Array[]): Uint8Array {
    const json = Buffer.from(JSON.stringify(content))
    return Buffer.concat([Uint8Array.of(keys.length), new Keyring(keys).sign(this.#signed(key, json)), json])
  }

  #unseal<Content>(view: StateView, key: string): Content | null {
    const value = Buffer.from(view.kvGet(key)?.value ?? EMPTY)
    const end = 1 + (value[0] ?? 0) * SIGNATURE_BYTES
    const json = value.subarray(end)
    const isOurs = new Keyring(this.#with.keys()).verify(this.#signed(key, json), value.subarray(1, end))
    return isOurs ? JSON.parse(json.toString()) : null
  }

  /** A recovered cluster has another id. It may have lost a use or a revocation, so it honours no earlier invitation. */
  #signed(key: string, json: Uint8Array): Uint8Array {
    return Buffer.concat([Buffer.from(`${key}\0${this.#with.client.status().clusterId}\0`), json])
  }
}

function keyOf(id: string, part: string): string {
  return `${INVITATION_PREFIX}${id}/${part}`
}

function xor(bytes: Uint8Array, mask: Uint8Array): Buffer {
  return Buffer.from(bytes.map((byte, i) => byte ^ (mask[i] ?? 0)))
}

function slotsOf(id: string, uses: number): readonly string[] {
  return Array.from({ length: uses }, (_, slot) => keyOf(id, `use/${slot}`))
}

function idsIn(view: StateView): readonly string[] {
  const ids = view
    .kvList(INVITATION_PREFIX)
    .map(({ key }) => key.slice(INVITATION_PREFIX.length).split('/')[0] ?? '')
  return [...new Set(ids)]
}
