/*
 * One question and its answer on the mesh port. The guest proves a secret, the agent proves it too, and only then does either
 * say anything. The HTTP port has no part in this: it may have no login, and an invitation is worth the cluster key.
 */

import type { Ed25519PrivateKey } from '@libp2p/interface'
import { payVisit } from '../../../discovery/mesh/guests/pay-visit.ts'
import {
  base64,
  bytesOf,
  type GuestMessage,
  textOf,
  type Visit,
} from '../../../discovery/mesh/guests/visit.ts'
import { Keyring } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { JoinError } from './errors.ts'

const STEP_MS = 5_000
/** The agent may wait for a leader and dial back before it answers. */
const ANSWER_MS = 30_000

interface Call {
  readonly address: string
  readonly purpose: string
  readonly keys: readonly Uint8Array[]
  /** The invitation whose secret the keys stand for. */
  readonly id?: string
  readonly privateKey?: Ed25519PrivateKey
}

/**
 * Asks the agent at an address. Null if it does not hold the secret.
 * @throws JoinError with its refusal, MeshError if it does not answer
 */
export function call<Result>(target: Call, question: object): Promise<Result | null> {
  const keys = new Keyring(target.keys)
  return payVisit({ ...target, timeoutMs: STEP_MS }, async (visit) => {
    visit.send({ id: target.id, proof: base64(keys.sign(visit.transcript('guest'))) })
    if (!keys.verify(visit.transcript('host'), bytesOf((await visit.receive()).proof))) return null
    visit.trust()
    visit.send(question)
    const { result, code, message } = await visit.receive(ANSWER_MS)
    if (result !== undefined) return result as Result
    throw new JoinError(code === 'JON_LATER' ? code : 'JON_REFUSED', textOf(message))
  })
}

/** The other end of {@link call}. A guest that proves none of the keys gets an empty message, and `answer` never sees it. */
export async function answerCall(
  visit: Visit,
  keysOf: (id: string) => readonly Uint8Array[] | Promise<readonly Uint8Array[]>,
  answer: (question: GuestMessage, id: string) => Promise<object>,
): Promise<void> {
  const first = await visit.receive()
  const id = textOf(first.id)
  const keys = new Keyring(await keysOf(id))
  if (!keys.verify(visit.transcript('guest'), bytesOf(first.proof))) return visit.send({})
  visit.send({ proof: base64(keys.sign(visit.transcript('host'))) })
  try {
    visit.send({ result: await answer(await visit.receive(), id) })
  } catch (error) {
    if (!(error instanceof JoinError)) throw error
    visit.send({ code: error.code, message: error.message })
  }
}
