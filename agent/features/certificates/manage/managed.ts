import type { FastifyReply } from 'fastify'
import type { ConsensusClient, KvOperation } from '../../../../consensus/client.ts'
import { ConsensusError } from '../../../../consensus/errors.ts'
import type { Ordering } from '../../../../providers/certificates/ordering/status.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { refused } from '../../../http/base/errors.ts'
import { leaderCall } from '../../../http/base/leader-call.ts'
import type { PrivateKeyAccess } from '../key-access.ts'
import type { CertificatesOptions } from '../settings.ts'

/** What the routes for operators work with. */
export interface CertificateRoutesContext {
  readonly node: string
  readonly store: CertificateStore
  readonly right: Pick<PrivateKeyAccess, 'demand'>
  readonly ordering: Pick<Ordering, 'orders' | 'forget'>
  readonly client: Pick<ConsensusClient, 'propose'>
  options(): Pick<CertificatesOptions, 'email' | 'directory'>
  readonly wall: Clock['wall']
}

/** Carries out the operations, and resolves when this node's store shows them. @throws ConsensusError, HttpError */
export async function commit(
  managed: CertificateRoutesContext,
  operations: readonly KvOperation[],
  reply: FastifyReply,
): Promise<void> {
  if (operations.length === 0) return
  const { ok } = await managed.client.propose({ type: 'kv.txn', operations }, leaderCall(reply))
  if (!ok) throw refused('the cluster has refused the change; `constellation doctor` may say why')
  await refreshed(managed, reply)
}

/** Brings the store up to date. False if no leader answers. */
export async function refreshed({ store }: CertificateRoutesContext, reply: FastifyReply): Promise<boolean> {
  try {
    await store.refresh(leaderCall(reply))
    return true
  } catch (error) {
    if (error instanceof ConsensusError) return false
    throw error
  }
}
