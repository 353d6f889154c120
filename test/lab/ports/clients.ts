import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { nowMs } from '../machines/visitor.ts'
import { eventually } from '../scenes.ts'
import type { UsedServer } from './servers.ts'

/** A push starts Gitea's hooks, and takes much of the hosts' processor time. */
const PAUSE_MS = 3000

/** Runs the real client of a server, and remembers what the server has acknowledged. */
export class ServerClient {
  readonly #server: UsedServer
  #acknowledged: { readonly id: string; readonly atMs: number }[] = []

  constructor(server: UsedServer) {
    this.#server = server
  }

  /** Uses the server again and again until `event` has ended. These attempts may fail. */
  async during(event: Promise<unknown>): Promise<void> {
    const ended = Promise.allSettled([event]).then(() => true)
    do await this.#use().catch(() => {})
    while (!(await Promise.race([ended, sleep(PAUSE_MS, false)])))
  }

  /**
   * Uses the server once more, and reads back all that it has acknowledged. `mayLose` tells by its time which write may be missing.
   * @throws Error if that attempt fails, or if another write is missing
   */
  async verify(mayLose: (atMs: number) => boolean): Promise<void> {
    const { name, site } = this.#server
    await this.#use()
    // A mail is acknowledged before it is delivered.
    const lost = await eventually(
      `${name} has what it acknowledged`,
      async () => {
        const stored = await this.#server.stored?.()
        const missing = this.#acknowledged.filter(({ id }) => stored?.includes(id) === false)
        assert.deepEqual(
          missing.filter(({ atMs }) => !mayLose(atMs)),
          [],
        )
        return missing
      },
      15_000,
    )
    site.options.tell(
      `${name}: its client has succeeded ${this.#acknowledged.length} times so far; ${lost.length} lost`,
    )
    this.#acknowledged = this.#acknowledged.filter((each) => !lost.includes(each))
  }

  async #use(): Promise<void> {
    const id = randomUUID()
    await this.#server.use(id)
    this.#acknowledged.push({ id, atMs: nowMs() })
  }
}
