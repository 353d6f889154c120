import type { Mesh, PeerId } from '../mesh/types.ts'
import { CatalogError } from './errors.ts'
import { LIMITS } from './limits.ts'
import { readText, readVersion, type UncheckedFields } from './shapes.ts'
import type { RecordVersion } from './types.ts'

/**
 * The owner of a record signs one stamp for each version: its id, the version and a digest of the whole record. The same stamp
 * goes with the delta to this version, with its announcement, and with every copy that others relay.
 */
export interface Stamp extends RecordVersion {
  readonly id: PeerId
  /** SHA-256 of the whole record, in hex. */
  readonly digest: string
  /** Signature of the owner, in base64. */
  readonly signature: string
}

/** Purpose of the signature, so that a signature made for something else is never valid for a stamp. */
const STAMP_CONTEXT = 'catalog record'

const DIGEST = /^[0-9a-f]{64}$/
// 64 bytes in canonical base64.
const SIGNATURE = /^[A-Za-z0-9+/]{85}[AQgw]==$/

/** Signs a version of this node's record. */
export function signStamp(mesh: Pick<Mesh, 'id' | 'sign'>, version: RecordVersion, digest: string): Stamp {
  const { incarnation, sequence } = version
  const signature = mesh.sign(STAMP_CONTEXT, input({ id: mesh.id, incarnation, sequence, digest }))
  return Object.freeze({
    id: mesh.id,
    incarnation,
    sequence,
    digest,
    signature: Buffer.from(signature).toString('base64'),
  })
}

/** Whether the node named in the stamp has signed it. */
export function verifyStamp(mesh: Pick<Mesh, 'verify'>, stamp: Stamp): boolean {
  return mesh.verify(stamp.id, STAMP_CONTEXT, input(stamp), Buffer.from(stamp.signature, 'base64'))
}

/** Reads a stamp without verifying its signature. @throws CatalogError `CAT_INVALID` */
export function readStamp(fields: UncheckedFields): Stamp {
  const { incarnation, sequence } = readVersion(fields)
  const digest = readText(fields.digest, 64, 64, 'digest')
  const signature = readText(fields.signature, 88, 88, 'signature')
  if (!DIGEST.test(digest)) throw new CatalogError('CAT_INVALID', 'digest is no digest')
  if (!SIGNATURE.test(signature)) throw new CatalogError('CAT_INVALID', 'signature is no signature')
  const id = readText(fields.id, 1, LIMITS.peerIdChars, 'id')
  return Object.freeze({ id, incarnation, sequence, digest, signature })
}

function input({ id, incarnation, sequence, digest }: Omit<Stamp, 'signature'>): Uint8Array {
  return Buffer.from(JSON.stringify([1, id, incarnation, sequence, digest]))
}
