import { Draft, type KeyReader } from './draft.ts'
import { deleteKey, type LockRules, lockKey, setKey, unlockKey, type Write } from './key-operations.ts'
import { keyToText } from './keys.ts'
import type { ByteKey, KvEntry, KvOperation, TransactionOutcome } from './types.ts'

/**
 * Maximum bytes of keys and values in the result of a transaction that writes. The result stays in the replicated state
 * for a while and travels over the network.
 */
export const RESULT_BYTES_MAX = 4 << 20
/** The same for a transaction that only reads. Its result is only one answer of this node. */
export const READ_BYTES_MAX = 64 << 20
/**
 * Maximum number of keys that all tree operations of one transaction may look at together. It decides results, so it
 * and the way to count must be the same in all releases.
 */
export const TREE_KEYS_MAX = 1_000_000
/** Approximate bytes of a result besides its key and value. */
const RESULT_OVERHEAD_BYTES = 128

const NO_VALUE = new Uint8Array()

/** Evaluates a transaction that only reads. Writes in it have no effect. */
export function readTransaction(view: KeyReader, operations: readonly KvOperation[]): TransactionOutcome {
  const rules: LockRules = { hasSession: () => false, isDelayed: () => false }
  return new Evaluation(new Draft(view), rules, 0, READ_BYTES_MAX).run(operations)
}

/**
 * Evaluates the operations in order on `draft`. Each sees the changes of those before it. All that fail are listed, and
 * then nothing may be committed (Consul transaction API).
 */
export function evaluateTransaction(
  draft: Draft,
  rules: LockRules,
  index: number,
  operations: readonly KvOperation[],
): TransactionOutcome {
  return new Evaluation(draft, rules, index, RESULT_BYTES_MAX).run(operations)
}

class Evaluation {
  readonly #draft: Draft
  readonly #rules: LockRules
  readonly #index: number
  readonly #bytesMax: number
  readonly #results: KvEntry[] = []
  #bytes = 0
  #treeKeys = 0
  /** The transaction is too large: no further operation is evaluated. */
  #isTooLarge = false

  constructor(draft: Draft, rules: LockRules, index: number, bytesMax: number) {
    this.#draft = draft
    this.#rules = rules
    this.#index = index
    this.#bytesMax = bytesMax
  }

  run(operations: readonly KvOperation[]): TransactionOutcome {
    const errors: { operation: number; what: string }[] = []
    for (const [at, operation] of operations.entries()) {
      const what = this.#execute(operation)
      if (what !== null) errors.push({ operation: at, what })
      if (this.#isTooLarge) break
    }
    return errors.length > 0 ? { results: [], errors } : { results: this.#results, errors }
  }

  /** Answers why the operation failed; null if it did not. */
  #execute(operation: KvOperation): string | null {
    const { key } = operation
    const name = `key "${keyToText(key)}"`
    const before = this.#draft.get(key)
    switch (operation.verb) {
      case 'set':
        setKey(this.#draft, this.#write(operation))
        return this.#answerWritten(key)
      case 'cas':
        if (!setKey(this.#draft, this.#write(operation), { cas: operation.index }))
          return `failed to set ${name}, index is stale`
        return this.#answerWritten(key)
      case 'lock':
        return this.#lock(operation, name)
      case 'unlock': {
        const done = unlockKey(this.#draft, this.#write(operation), operation.session)
        if (typeof done === 'object') return done.error
        if (!done) return `failed to unlock ${name}, lock isn't held, or is held by another session`
        return this.#answerWritten(key)
      }
      case 'get':
        return before === undefined ? `${name} doesn't exist` : this.#answer(before)
      case 'get-or-empty':
        return this.#answer(before ?? emptyEntry(key))
      case 'get-tree':
        return this.#lookAt(key) ?? this.#answerAll(this.#draft.list(key))
      case 'check-index':
        if (before === undefined) return `failed to check index, ${name} doesn't exist`
        if (before.modifyIndex !== operation.index)
          return `failed index check for ${name}, current modify index ${before.modifyIndex} != ${operation.index}`
        return this.#answerWritten(key)
      case 'check-session':
        if (before === undefined) return `failed to check session, ${name} doesn't exist`
        if ((before.session ?? '') !== operation.session)
          return `failed session check for ${name}, current session "${before.session ?? ''}" != "${operation.session}"`
        return this.#answerWritten(key)
      case 'check-not-exists':
        return before === undefined ? null : `${name} exists`
      case 'delete':
        deleteKey(this.#draft, key)
        return null
      case 'delete-cas':
        return deleteKey(this.#draft, key, operation.index)
          ? null
          : `failed to delete ${name}, index is stale`
      case 'delete-tree': {
        const error = this.#lookAt(key)
        if (error === null) this.#draft.removeTree(key)
        return error
      }
      default:
        return `unknown verb ${(operation as { verb: string }).verb}`
    }
  }

  #lock(
    operation: Extract<KvOperation, { value: Uint8Array; session: string }>,
    name: string,
  ): string | null {
    const outcome = lockKey(this.#draft, this.#rules, this.#write(operation), operation.session)
    if (typeof outcome === 'object') return outcome.error
    if (outcome === 'held') return `failed to lock ${name}, lock is already held`
    if (outcome === 'delayed') return `failed to lock ${name} due to lock delay`
    return this.#answerWritten(operation.key)
  }

  /** Counts the keys of a tree, and those changed so far. Answers why they are too many; null if they are not. */
  #lookAt(prefix: ByteKey): string | null {
    this.#treeKeys += this.#draft.reach(prefix)
    if (this.#treeKeys <= TREE_KEYS_MAX) return null
    return this.#tooLarge(`the transaction looks at more than ${TREE_KEYS_MAX} keys`)
  }

  #answerAll(entries: readonly KvEntry[]): string | null {
    for (const entry of entries) {
      const error = this.#answer(entry)
      if (error !== null) return error
    }
    return null
  }

  #tooLarge(what: string): string {
    this.#isTooLarge = true
    return what
  }

  #write({ key, value, flags }: Extract<KvOperation, { value: Uint8Array }>): Write {
    return { index: this.#index, key, value, flags }
  }

  /** Answers the entry without its value, which the client has. */
  #answerWritten(key: ByteKey): string | null {
    const entry = this.#draft.get(key)
    return entry === undefined ? null : this.#answer({ ...entry, value: NO_VALUE })
  }

  #answer(entry: KvEntry): string | null {
    this.#bytes += entry.key.length + entry.value.length + RESULT_OVERHEAD_BYTES
    if (this.#bytes > this.#bytesMax)
      return this.#tooLarge(`the results of the transaction are larger than ${this.#bytesMax} bytes`)
    this.#results.push(entry)
    return null
  }
}

function emptyEntry(key: ByteKey): KvEntry {
  return { key, value: NO_VALUE, flags: 0n, lockIndex: 0, session: null, createIndex: 0, modifyIndex: 0 }
}
