/** A body, and whether the rights of its reader kept something out of it. */
export interface RenderedBody {
  readonly text: string
  readonly isFiltered: boolean
}

/** A body that several replies share. */
interface SharedRender extends RenderedBody {
  readonly bytes: Buffer
}

/** Limits of what is kept. */
export interface SharedRendersOptions {
  /** How long a body can be reused. Milliseconds. */
  readonly keptMs: number
  /** How many bodies are kept at once. */
  readonly entriesMax: number
  /** Size of all bodies together. A single body that is longer is not kept. Bytes. */
  readonly bytesMax: number
  /** A clock that never goes back. Milliseconds. */
  readonly now: () => number
}

interface Entry extends SharedRender {
  readonly index: number
  readonly madeAt: number
}

/** The limits of the server. A second is as long as a wave of answers to one change takes. */
export const SHARED_RENDERS = { keptMs: 1_000, entriesMax: 256, bytesMax: 32 * 1024 * 1024 } as const

/** Parameters that change when a query is answered and who may ask, but not the body. */
const IMMATERIAL = [
  'index',
  'wait',
  'stale',
  'consistent',
  'cached',
  'max_stale',
  'token',
  'dc',
  'datacenter',
]

/**
 * Bodies of catalog reads. Clients that wait for the same list share one rendering and its memory. Otherwise a hundred clients
 * of a list of 15,000 checks would block everything else for half a minute each time one of the checks changes.
 */
export class SharedRenders {
  readonly #options: SharedRendersOptions
  readonly #entries = new Map<string, Entry>()
  #bytes = 0

  constructor(options: SharedRendersOptions) {
    this.#options = options
  }

  /** The body of this URL for callers of one `scope`, as of `index`. `render` makes it if none is kept. */
  get(url: string, index: number, scope: string, render: () => RenderedBody): SharedRender {
    const key = `${scope} ${material(url)}`
    const now = this.#options.now()
    const known = this.#entries.get(key)
    if (known !== undefined && known.index === index && now - known.madeAt < this.#options.keptMs)
      return known
    const { text, isFiltered } = render()
    const entry = { text, isFiltered, bytes: Buffer.from(text), index, madeAt: now }
    this.#keep(key, entry)
    return entry
  }

  #keep(key: string, entry: Entry): void {
    this.#forget(key)
    if (entry.bytes.length > this.#options.bytesMax) return
    this.#entries.set(key, entry)
    this.#bytes += entry.bytes.length
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size <= this.#options.entriesMax && this.#bytes <= this.#options.bytesMax) break
      this.#forget(oldest)
    }
  }

  #forget(key: string): void {
    this.#bytes -= this.#entries.get(key)?.bytes.length ?? 0
    this.#entries.delete(key)
  }
}

/** The URL without the parameters that do not change the body. */
function material(url: string): string {
  const at = url.indexOf('?')
  if (at < 0) return url
  const params = new URLSearchParams(url.slice(at + 1))
  for (const name of IMMATERIAL) params.delete(name)
  return params.size === 0 ? url.slice(0, at) : `${url.slice(0, at)}?${params}`
}
