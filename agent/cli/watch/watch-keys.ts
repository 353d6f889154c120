import { counted } from '../../../runtime/words.ts'
import type { ApiClient } from '../api-client.ts'
import type { CliIo } from '../io.ts'
import { cell } from '../table.ts'
import { changeLine, contentHash, KeyChanges, type WatchedChange } from './changes.ts'
import type { CommandInput, CommandRunner } from './command-runner.ts'
import { type FollowListener, follow } from './follow.ts'
import { watching } from './watching.ts'

/**
 * Changes of keys for the next run of a command. Only the last change of each key counts, and none if the key is again as the
 * command knows it.
 */
class KeyBatch {
  #pending = new Map<string, WatchedChange>()
  /** Hash of the content that the command knows, by key. */
  readonly #told = new Map<string, string>()

  add(changes: readonly WatchedChange[]): void {
    for (const change of changes) this.#pending.set(change.key, change)
  }

  /** Takes the batch, one line of JSON per key, which the command then knows. Null if there is no news. */
  take(): CommandInput | null {
    const batch = [...this.#pending.values()].filter((change) => this.#isNews(change))
    this.#pending = new Map()
    return batch.length === 0 ? null : { input: batch.map((change) => `${changeLine(change)}\n`).join('') }
  }

  /** True if the command knows another content of the key. Notes that it now knows this one. */
  #isNews({ event, key, fields }: WatchedChange): boolean {
    if (event === 'delete') return this.#told.delete(key)
    const hash = contentHash(fields)
    if (this.#told.get(key) === hash) return false
    this.#told.set(key, hash)
    return true
  }
}

/** Most bytes of a value in a line. */
const PREVIEW_BYTES_MAX = 60

/** Options of `constellation kv watch`. */
interface WatchOptions {
  readonly prefix: string
  /** The one key to follow; null = every key with the prefix. */
  readonly only: string | null
  /** Program and arguments; empty = print the changes. */
  readonly command: readonly string[]
  readonly json: boolean
}

/** What a watch works with. */
interface WatchCollaborators {
  readonly api: ApiClient
  readonly io: CliIo
}

/** Follows keys until a signal. @throws CliError if the agent refuses the stream or the command cannot be run */
export async function watchKeys(options: WatchOptions, { api, io }: WatchCollaborators): Promise<void> {
  const { command, json, only, prefix } = options
  const note = (line: string): void => io.note(line)
  const batch = new KeyBatch()
  await watching({ command, next: () => batch.take(), note, io }, (runner, signal) => {
    const tell = (changes: readonly WatchedChange[]): void => {
      if (runner === null) {
        for (const change of changes) {
          if (json) io.write(`${changeLine(change)}\n`)
          else io.print(changeText(change))
        }
      } else if (changes.length > 0) {
        batch.add(changes)
        runner.poke()
      }
    }
    const path = `/api/v1/kv/watch?prefix=${encodeURIComponent(prefix)}`
    return follow(api, path, listenerOf(new KeyChanges(only), runner, tell, note), signal)
  })
}

function listenerOf(
  keys: KeyChanges,
  runner: CommandRunner | null,
  tell: (changes: readonly WatchedChange[]) => void,
  note: (line: string) => void,
): FollowListener {
  return {
    begin(resumed) {
      keys.begin(resumed)
      // A listing is passed on as one batch.
      if (resumed) runner?.release()
      else runner?.hold()
    },
    events(events) {
      for (const event of events) {
        const { changes, ready, reset } = keys.take(event)
        if (reset !== null) {
          note(`the agent tells everything anew: ${reset}`)
          runner?.hold()
        }
        tell(changes)
        if (ready) runner?.release()
      }
    },
    note,
  }
}

/** A change as a line for people: event, index, key, size of the value and, if it is text, its beginning. */
export function changeText({ event, key, fields }: WatchedChange): string {
  const index = cell(event === 'put' ? fields.ModifyIndex : fields.Index)
  const head = `${event.padEnd(6)}  ${index.padEnd(8)}  ${key}`
  if (event === 'delete') return head
  const bytes = Buffer.from(typeof fields.Value === 'string' ? fields.Value : '', 'base64')
  const lock = fields.Session === undefined ? '' : `  locked by ${cell(fields.Session)}`
  return `${head}  ${counted(bytes.length, 'byte')}${preview(bytes)}${lock}`
}

function preview(bytes: Buffer): string {
  if (bytes.length === 0) return ''
  let text: string
  try {
    // `stream` keeps back a character that was cut in half.
    const decoder = new TextDecoder('utf-8', { fatal: true })
    text = decoder.decode(bytes.subarray(0, PREVIEW_BYTES_MAX), { stream: bytes.length > PREVIEW_BYTES_MAX })
  } catch {
    return ''
  }
  return `  ${text}${bytes.length > PREVIEW_BYTES_MAX ? '…' : ''}`
}
