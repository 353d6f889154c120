import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { Agent, get, type IncomingMessage } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'

const PING_MS = 5
const POLL_MS = 50

/** Keeps one connection to an agent, and drops what it reads, so that this process stays responsive. */
export class Reader implements Disposable {
  /** Length of the last answer, or of the stream so far. */
  bytes = 0
  readonly #port: number
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 1 })
  #failure: unknown = null
  #isOpen = true

  constructor(port: number) {
    this.#port = port
  }

  /** Resolves at the end of the answer. @throws Error unless its status is 200 */
  async read(path: string, userAgent = ''): Promise<void> {
    await once(await this.#open(path, userAgent), 'end')
  }

  /** Polls as a Traefik that `constellation traefik config` has set up. Resolves with the first document. */
  async pollRoutes(): Promise<void> {
    const poll = () => this.read('/api/v1/traefik?local=1&wait=4s', 'Go-http-client/1.1')
    await poll()
    void (async () => {
      for (await delay(POLL_MS); this.#isOpen; await delay(POLL_MS)) await poll()
    })().catch((error) => this.#fail(error))
  }

  /** Follows the stream of the web UI. Resolves when the first update is complete. */
  async followOverview(): Promise<void> {
    const stream = await this.#open('/api/v1/ui/overview', '')
    stream.on('error', (error) => this.#fail(error))
    await new Promise<void>((resolve) =>
      stream.on('data', (chunk: Buffer) => chunk.at(-1) === 10 && resolve()),
    )
  }

  /** @throws what ended the polls or the stream, because the figures would be too good without them */
  check(): void {
    if (this.#failure !== null) throw this.#failure
  }

  [Symbol.dispose](): void {
    this.#isOpen = false
    this.#agent.destroy()
  }

  #fail(error: unknown): void {
    if (this.#isOpen) this.#failure = error
  }

  async #open(path: string, userAgent: string): Promise<IncomingMessage> {
    const headers = { 'user-agent': userAgent }
    const request = get({ host: '127.0.0.1', port: this.#port, path, headers, agent: this.#agent })
    const [answer] = (await once(request, 'response')) as [IncomingMessage]
    request.on('error', (error) => this.#fail(error))
    if (answer.statusCode !== 200) throw new Error(`${path} answered ${answer.statusCode}`)
    let bytes = 0
    return answer.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      this.bytes = bytes
    })
  }
}

/** The longest that an agent took to answer, and the most CPU time that its main thread used during one such wait. */
export interface Stall {
  readonly waitMs: number
  readonly cpuMs: number
}

/** Asks an agent for `/healthz` every 5 ms while `action` runs. */
export async function longestStall(
  port: number,
  pid: number,
  action: () => Promise<unknown>,
): Promise<Stall> {
  using reader = new Reader(port)
  const ranMs = (): number => Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e6
  const worst = { waitMs: 0, cpuMs: 0 }
  let isOver = false
  const ping = async (): Promise<void> => {
    for (; !isOver; await delay(PING_MS)) {
      const [from, ran] = [performance.now(), ranMs()]
      await reader.read('/healthz')
      worst.waitMs = Math.max(worst.waitMs, performance.now() - from)
      worst.cpuMs = Math.max(worst.cpuMs, ranMs() - ran)
    }
  }
  await reader.read('/healthz')
  await Promise.all([ping(), action().finally(() => (isOver = true))])
  return worst
}
