import { ACCESS_PREFIX } from '../state/keys.ts'
import type { ByteKey, Command } from '../state/types.ts'

/**
 * Tells the leader which proposals may have been allowed by outdated access rules. It goes by the log and not by the state,
 * because an entry can be committed before the leader has applied it. See docs/internals/adr/0011-access-fails-closed.md.
 */
export class RulesFence {
  #term = -1
  /** No later entry of the log changes the rules. */
  #index = 0
  #isChangeQueued = false

  /** Notes a proposal that the leader has accepted and will append. */
  queued(command: Command): void {
    this.#isChangeQueued ||= mayChangeRules(command)
  }

  /** The queued proposals are in the log, which now ends at `lastIndex`. */
  appended(lastIndex: number): void {
    if (this.#isChangeQueued) this.#index = lastIndex
    this.#isChangeQueued = false
  }

  /** Whether the rules as of `rulesIndex` are surely the newest in the log of this term's leader, which ends at `lastIndex`. */
  isCurrent(rulesIndex: number, term: number, lastIndex: number): boolean {
    // A new leader has not seen what the earlier ones appended.
    if (term !== this.#term) {
      this.#term = term
      this.#index = lastIndex
    }
    return rulesIndex >= this.#index
  }
}

/** On etcd every node decides by this which entries are void, so all releases must give the same answer for a command. */
export function mayChangeRules(command: Command): boolean {
  if ('key' in command) return command.key.startsWith(ACCESS_PREFIX)
  switch (command.type) {
    case 'kv.deleteTree':
      return overlapsRules(command.prefix)
    case 'kv.txn':
      return command.operations.some(({ verb, key }) =>
        verb === 'delete-tree' ? overlapsRules(key) : key.startsWith(ACCESS_PREFIX),
      )
    case 'session.create':
    case 'session.destroy':
    case 'restore.part':
      return false
    default:
      return true
  }
}

function overlapsRules(prefix: ByteKey): boolean {
  return prefix.startsWith(ACCESS_PREFIX) || ACCESS_PREFIX.startsWith(prefix)
}
