import { randomBytes } from 'node:crypto'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import { pino } from 'pino'
import { formatHostPort } from '../../../../discovery/host-port.ts'
import { MeshError } from '../../../../discovery/mesh/errors.ts'
import { base64 } from '../../../../discovery/mesh/guests/visit.ts'
import { CLUSTER_KEY_BYTES } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { Libp2pMesh } from '../../../../discovery/mesh/libp2p-mesh.ts'
import { OWN_LEVEL } from '../../levels/table.ts'
import { JoinError, refusal } from '../errors.ts'
import { call } from '../exchange.ts'
import { type Application, DIAL_BACK_NAME, NEWCOMER, type Reply } from '../messages.ts'
import { clusterTag, isPrepared, type JoinToken, proofKey } from '../token.ts'
import { type MeshPlace, ownAddresses } from './address.ts'
import { diagnose, showsNat } from './diagnosis.ts'

type Wishes = Pick<Application, 'name' | 'replace'>

/** The last answer of the member. `isHidden`: this host joins as one behind NAT. */
export type Redeemed = Reply & { readonly isHidden: boolean }

/** A newcomer as it talks to the members that its token names. Every method throws JoinError. */
export class JoinClient {
  readonly #token: JoinToken
  readonly #privateKey: Ed25519PrivateKey
  readonly #wishes: Wishes
  /** The member that answered last comes first. */
  #addresses: readonly string[]

  constructor(token: JoinToken, privateKey: Ed25519PrivateKey, wishes: Wishes) {
    this.#token = token
    this.#privateKey = privateKey
    this.#wishes = wishes
    this.#addresses = token.addresses
  }

  /** The tag of the cluster that has adopted a prepared token. */
  async identify(): Promise<string> {
    return clusterTag((await this.#apply({ step: 'identify' })).clusterId ?? '')
  }

  /** Asks whether invitation and name are good. `address` is that of the member that answered. */
  ask(): Promise<Reply & { readonly address: string }> {
    return this.#apply({ step: 'ask' })
  }

  /**
   * Listens where the agent will, and has a member dial back. If that works, calls `beforeUse` and redeems the invitation.
   * So it does if this host turns out to be behind NAT, or is known to be (`behindNat`).
   */
  async redeem(
    { behindNat, ...place }: MeshPlace & { readonly behindNat: boolean },
    beforeUse: () => Promise<void>,
  ): Promise<Redeemed> {
    let isHidden = behindNat
    const key = randomBytes(CLUSTER_KEY_BYTES)
    const listener = new Libp2pMesh(
      { ...place, dataDir: '', clusterName: DIAL_BACK_NAME, keys: [key] },
      { log: pino({ enabled: false }), privateKey: this.#privateKey },
    )
    const take = async (step: Application['step']): Promise<Reply> => {
      const reply = await this.#apply({
        step,
        address: formatHostPort(place.advertise),
        probeKey: base64(key),
        behindNat: isHidden,
      })
      if (step === 'try') isHidden ||= showsNat(reply, place.advertise, ownAddresses())
      if (isHidden && reply.behindNat !== undefined) return reply
      const problem = diagnose(reply, place.advertise, ownAddresses())
      if (problem !== null) throw refusal(`${problem}. The invitation is still good`)
      return reply
    }
    await listener.start().catch((error: Error) => {
      throw refusal(
        `${error.message}. Stop an agent that runs here, or choose another with --advertise IP:PORT`,
      )
    })
    try {
      await take('try')
      await beforeUse()
      return { ...(await take('redeem')), isHidden }
    } finally {
      await listener.stop()
    }
  }

  async #apply(application: Omit<Application, keyof Wishes>): Promise<Reply & { readonly address: string }> {
    const { id, secret } = this.#token
    const proof = { purpose: NEWCOMER, id, keys: [proofKey(secret)], privateKey: this.#privateKey }
    const undecided: string[] = []
    const silent: string[] = []
    let stranger: string | null = null
    for (const address of this.#addresses) {
      try {
        const reply = await call<Reply>(
          { address, ...proof },
          { ...application, ...this.#wishes, level: OWN_LEVEL },
        )
        if (reply === null) {
          stranger = address
          continue
        }
        this.#addresses = [...new Set([address, ...this.#addresses])]
        return { ...reply, address }
      } catch (error) {
        if (error instanceof JoinError && error.code === 'JON_LATER') undecided.push(error.message)
        else if (!(error instanceof MeshError)) throw error
        else silent.push(error.code === 'MSH_UNREACHABLE' ? error.message : `${address}: ${error.message}`)
      }
    }
    if (undecided.length > 0) throw new JoinError('JON_LATER', `${undecided[0]}. Repeat this later`)
    // The agent of the founder runs for a moment before `init` hands it the token.
    if (stranger !== null && isPrepared(this.#token)) {
      throw new JoinError(
        'JON_LATER',
        `the agent at ${stranger} does not know invitation ${id}: "constellation init --invitation" has not finished there, or the invitation has expired`,
      )
    }
    if (stranger !== null) {
      throw refusal(
        `the agent at ${stranger} does not know invitation ${id}: it is of another cluster, or the cluster key was changed since. Run "constellation invite" on a member for a new one`,
      )
    }
    throw new JoinError(
      'JON_LATER',
      `no member answers (${silent.join('; ')}). See that the agent runs there and that its firewall lets this TCP port in, then repeat this`,
    )
  }
}
