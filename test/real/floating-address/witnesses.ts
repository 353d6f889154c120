import { readFileSync } from 'node:fs'
import { Agent, get } from 'node:https'
import { createSecureContext } from 'node:tls'

/** The name in the certificate of every proxy. */
export const SITE_NAME = 'app.example.test'
const OPEN_MAX = 4

/** Opens a new HTTPS connection to an address again and again, and verifies the certificate. */
export class Visitor {
  /** Which host answered a request, and when. */
  readonly answers: { readonly host: string; readonly askedAt: number; readonly at: number }[] = []
  readonly certificateErrors: string[] = []
  readonly #timer: NodeJS.Timeout

  constructor(address: string, ca: Buffer, everyMs: number) {
    // Without resumed sessions, every connection verifies a certificate.
    const agent = new Agent({ secureContext: createSecureContext({ ca }), maxCachedSessions: 0 })
    let open = 0
    this.#timer = setInterval(() => {
      // On a busy machine, more and more handshakes would keep each other from finishing.
      if (open >= OPEN_MAX) return
      const askedAt = performance.now()
      const signal = AbortSignal.timeout(2000)
      get({ host: address, servername: SITE_NAME, agent, signal }, (response) => {
        this.answers.push({ host: String(response.headers['x-host']), askedAt, at: performance.now() })
        response.on('error', () => {}).resume()
      })
        .on('socket', (socket) =>
          socket.once('connect', () => {
            open++
            socket.once('close', () => open--)
          }),
        )
        .on('error', ({ message }) => {
          if (/cert/i.test(message)) this.certificateErrors.push(message)
        })
    }, everyMs)
  }

  /** The longest time between two answers that ended after `since`, in milliseconds. */
  longestSilence(since: number): number {
    const gaps = this.answers.map(({ at }, i) => (at < since ? 0 : at - (this.answers[i - 1]?.at ?? since)))
    return gaps.reduce((a, b) => Math.max(a, b), 0)
  }

  stop(): void {
    clearInterval(this.#timer)
  }
}

/** Reads from the kernel which hosts have an address, also those that no client reaches. */
export class KernelWatch {
  /** Each case of two hosts with one address. */
  readonly doubles = new Set<string>()
  samples = 0
  /** The times in which no host had the first address. */
  readonly #gaps: { readonly from: number; to: number }[] = []
  #isMissing = false
  readonly #pids: ReadonlyMap<string, string>
  readonly #timer: NodeJS.Timeout

  /** @param pids for each host, a process in its network namespace */
  constructor(pids: ReadonlyMap<string, string>, addresses: readonly string[]) {
    this.#pids = pids
    this.#timer = setInterval(() => {
      this.samples++
      for (const address of addresses) {
        const [first = '', second] = this.hostsWith(address)
        if (address === addresses[0]) this.#noteGap(first === '')
        // Hosts are read one after another: only if the first still has it did both have it at once.
        if (second !== undefined && this.#has(first, address))
          this.doubles.add(`${first} and ${second} have ${address}`)
      }
    }, 20)
  }

  /** For how many milliseconds the first address was on no host, each time that this began after `since`. */
  gapsSince(since: number): number[] {
    return this.#gaps.filter(({ from }) => from >= since).map(({ from, to }) => to - from)
  }

  hostsWith(address: string): string[] {
    return [...this.#pids.keys()].filter((host) => this.#has(host, address))
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #noteGap(isMissing: boolean): void {
    const now = performance.now()
    const last = this.#gaps.at(-1)
    if (this.#isMissing && last !== undefined) last.to = now
    else if (isMissing) this.#gaps.push({ from: now, to: now })
    this.#isMissing = isMissing
  }

  #has(host: string, address: string): boolean {
    return readFileSync(`/proc/${this.#pids.get(host)}/net/fib_trie`, 'utf8').includes(`-- ${address}\n`)
  }
}
