import { CodedError } from '../../runtime/errors.ts'

/** Stable codes of the errors of the keyring. A code is never reused for another meaning. */
export type KeyringErrorCode =
  /** The file cannot be read, is open to others, or is damaged. */
  | 'KRG_FILE'
  /** This node has no cluster key at all. */
  | 'KRG_NO_KEY'
  /** The key is not in the ring of this node. */
  | 'KRG_UNKNOWN_KEY'
  /** `use`: nodes have not confirmed the key. */
  | 'KRG_NOT_EVERYWHERE'
  /** `remove`: nodes have no other primary key. */
  | 'KRG_STILL_NEEDED'
  /** `use`, `remove`: this node does not know who belongs to the cluster. */
  | 'KRG_BELONGING_UNKNOWN'
  /** `remove`: it is the primary key of this node. */
  | 'KRG_PRIMARY'
  /** `install`: the key was removed before. */
  | 'KRG_REMOVED'
  /** `install`: the maximum number of keys is installed. */
  | 'KRG_FULL'
  /** A message of another node is malformed. */
  | 'KRG_BAD_MESSAGE'

/** An expected failure of the keyring. The message is a sentence for the operator and never contains a key. */
export class KeyringError extends CodedError<KeyringErrorCode> {
  override name = 'KeyringError'
}
