import { StringDecoder } from 'node:string_decoder'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'

/** Something that may have changed a container. It is only a hint: the container is then inspected. */
export interface EngineEvent {
  /** Id of the container. */
  readonly container: string
  /** In Docker's words, such as `start`, `die`, `destroy`, `health_status`; Podman's are translated. */
  readonly action: string
  /** Signal of a `kill`, such as `15` or `SIGTERM`; "" for everything else. */
  readonly signal: string
}

/** Longest line of the stream; a longer one is dropped. */
export const LINE_CHARS_MAX = 1024 * 1024

/** Actions that do not change the state of a container. Each run of a HEALTHCHECK alone causes three of them. */
const NOISE: ReadonlySet<string> = new Set([
  'exec_create',
  'exec_start',
  'exec_die',
  'exec_detach',
  'exec_died',
  'top',
  'attach',
  'detach',
  'resize',
  'copy',
  'archive-path',
  'extract-to-dir',
  'export',
  'commit',
  'checkpoint',
])

/** Actions that Podman names differently from Docker (podman 4.3, measured). */
const PODMAN_WORDS: ReadonlyMap<string, string> = new Map([
  ['died', 'die'],
  ['remove', 'destroy'],
])

/**
 * Reads one line of the stream of events. Null if it does not concern a container, or cannot be read: the next full scan
 * makes up for it.
 */
export function readEvent(line: string): EngineEvent | null {
  const { Type, Action, status, Actor, id } = fieldsOf(parseJson(line))
  const { ID, Attributes } = fieldsOf(Actor)
  const attributes = fieldsOf(Attributes)
  const [word = ''] = String(Action ?? status ?? '').split(':')
  const action = PODMAN_WORDS.get(word) ?? word
  if (action === '' || NOISE.has(action)) return null
  // A network event is about the network; the container that joined or left it is an attribute.
  const container = Type === 'network' ? attributes.container : (ID ?? id)
  if ((Type !== 'container' && Type !== 'network') || typeof container !== 'string' || container === '') {
    return null
  }
  const signal = action === 'kill' ? String(attributes.signal ?? '') : ''
  return { container, action: Type === 'network' ? `network ${action}` : action, signal }
}

/** Splits a stream of bytes into lines. A chunk may hold several lines, part of one, or part of a character. */
export class LineSplitter {
  readonly #decoder = new StringDecoder('utf8')
  #rest = ''
  /** The current line is too long, so the rest of it is skipped. */
  #skipping = false

  push(chunk: Uint8Array): string[] {
    const lines = (this.#rest + this.#decoder.write(Buffer.from(chunk))).split('\n')
    this.#rest = lines.pop() ?? ''
    if (lines.length > 0 && this.#skipping) {
      lines.shift()
      this.#skipping = false
    }
    if (this.#skipping || this.#rest.length > LINE_CHARS_MAX) {
      this.#rest = ''
      this.#skipping = true
    }
    return lines.filter((line) => line.trim() !== '' && line.length <= LINE_CHARS_MAX)
  }
}
