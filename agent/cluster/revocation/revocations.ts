import type { CallOptions } from '../../../consensus/client.ts'
import { refused } from '../../../consensus/errors.ts'
import type { RingStore } from '../../../discovery/keyring/ring-store.ts'
import { keyFingerprint } from '../../../discovery/mesh/handshake/cluster-key.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import { compareText } from '../../../runtime/text.ts'
import { waitFor } from '../../../runtime/wait.ts'
import {
  hostOf,
  type RosterHost,
  type RosterSources,
  removeHost,
  roster,
} from '../../cluster/joining/member/roster.ts'
import { isOlder } from '../../security/access/announcement.ts'
import type { RevokedHost, RevokedList } from './revoked-list.ts'

const REPORT = 'revoked'
const CONFIRM_MS = 10_000
const ASKED_AT_ONCE_MAX = 16
/** Longer than the membership takes to give up a host that is silent. */
const FAILURE_MS = 45_000

/** What became of a revocation. */
interface Revocation extends Pick<RosterHost, 'id' | 'name'> {
  /** The nodes that may still let the host in. They would hand it a new cluster key. */
  readonly unconfirmed: readonly Pick<RosterHost, 'name' | 'isAlive'>[]
}

interface RevocationCollaborators extends RosterSources {
  readonly list: RevokedList
  readonly ring: Pick<RingStore, 'keys'>
  readonly reports: NodeReports
}

/** Puts a host out of the cluster. The change of the cluster key that must follow is the caller's part. */
export class Revocations {
  readonly #with: RevocationCollaborators

  constructor(collaborators: RevocationCollaborators) {
    this.#with = collaborators
    collaborators.reports.offer(REPORT, (id, _from, signal) =>
      collaborators.list.confirms(String(id), { signal }),
    )
  }

  /** The revoked hosts, the oldest first, each with those of its keys that still let it in under another identity. */
  list(): readonly RevokedHost[] {
    const installed = this.#fingerprints()
    return [...this.#with.list.hosts.values()]
      .map((host) => ({ ...host, keys: host.keys.filter((key) => installed.includes(key)) }))
      .sort((a, b) => compareText(a.since, b.since))
  }

  /**
   * Revokes an identity, and takes it out of the Raft group and the members. It may be repeated.
   * @throws ConsensusError `CST_REFUSED` with the reason, and as `propose`
   */
  async revoke(id: string, call: CallOptions): Promise<Revocation> {
    const { client, list, membership } = this.#with
    const { name } = list.hosts.get(id) ?? hostOf(this.#with, id)
    if (!list.hosts.has(id)) await this.#check(id, name)
    if (client.status().leader === id) {
      await client.transferLeadership(undefined, call).catch(() => {
        // Then the others elect a leader once they have cut it off.
      })
    }
    await list.add({ id, name, since: new Date().toISOString(), keys: this.#fingerprints() }, call)
    const silent = await this.#silent(id, (answer) => answer === true)
    const isGone = (): boolean => !hostOf(this.#with, id).isAlive
    if (!(await waitFor(isGone, (listener) => membership.onChange(listener), FAILURE_MS)))
      throw refused(
        `${name} is revoked, but some node still hears it: cut it off with a firewall, and repeat this`,
      )
    await removeHost(this.#with, id)
    const unconfirmed = silent.map((other) => hostOf(this.#with, other))
    return { id, name, unconfirmed: unconfirmed.map(({ name, isAlive }) => ({ name, isAlive })) }
  }

  async #check(id: string, name: string): Promise<void> {
    const { membership } = this.#with
    if (id === membership.local().id) throw refused(`${name} cannot revoke itself: run this on another host`)
    const older = membership
      .members()
      .find((each) => each.id !== id && each.status === 'alive' && isOlder(each))
    if (older !== undefined)
      throw refused(`${older.name} runs a release that would let ${name} in again: upgrade or stop it first`)
    // A revocation cannot be undone, and the membership may not know yet that a voter has died.
    const silent = await this.#silent(id, () => true)
    const voters = roster(this.#with).filter(({ isVoter }) => isVoter)
    const left = voters.filter((voter) => voter.id !== id && !silent.includes(voter.id))
    if (left.length * 2 > voters.length) return
    throw refused(
      `without ${name}, ${left.length} of ${voters.length} voters can vote, which is no quorum. ` +
        'Bring voters back or add a host. If neither can be done, cut it off with a firewall, read "constellation raft recover --help", and repeat this',
    )
  }

  /** Asks all other hosts whether they refuse `id`. Returns the ids of those without a good answer. */
  async #silent(id: string, isGood: (answer: unknown) => boolean): Promise<readonly string[]> {
    const { membership, reports } = this.#with
    const hosts = new Map([...roster(this.#with), ...membership.members()].map((host) => [host.id, host]))
    hosts.delete(id)
    const { answers } = await reports.askAll([...hosts.values()], {
      name: REPORT,
      question: () => id,
      read: isGood,
      concurrency: ASKED_AT_ONCE_MAX,
      timeoutMs: CONFIRM_MS,
    })
    return [...hosts.values()].filter((host) => !answers.get(host)).map((host) => host.id)
  }

  #fingerprints(): readonly string[] {
    return this.#with.ring.keys().map(keyFingerprint)
  }
}
