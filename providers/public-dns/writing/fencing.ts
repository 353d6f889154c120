import { supersedes } from '../../../consensus/client.ts'
import { DnsWriterError } from '../errors.ts'
import type { FencingContext } from '../writer.ts'

/** Who wrote a record. */
export type FencingStamp = Pick<FencingContext, 'cluster' | 'fencingToken'>

/** @throws DnsWriterError `DNS_FENCED` if this node has lost the lease */
export function assertHolds(fencing: FencingContext): void {
  if (!fencing.holds())
    throw new DnsWriterError('DNS_FENCED', 'this node no longer holds the lease dns_writer')
}

/**
 * Compares a fencing context with the stamp on the record `name`. A recovered cluster comes after its origin, whatever their tokens.
 * @throws DnsWriterError `DNS_FENCED` if a later holder of the lease wrote the record
 */
export function assertNotOvertaken(fencing: FencingContext, stamp: FencingStamp, name: string): void {
  if (supersedes(stamp.cluster, fencing.cluster)) {
    throw new DnsWriterError(
      'DNS_FENCED',
      `the cluster ${stamp.cluster}, which was recovered from this one, has written ${name}`,
    )
  }
  if (stamp.cluster === fencing.cluster && stamp.fencingToken > fencing.fencingToken) {
    throw new DnsWriterError(
      'DNS_FENCED',
      `a later holder of the lease has written ${name} with the token ${stamp.fencingToken}; this node has ${fencing.fencingToken}`,
    )
  }
}
