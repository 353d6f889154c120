import { randomBytes } from 'node:crypto'
import { Resolver } from 'node:dns/promises'
import { formatHostPort } from '../host-port.ts'
import type { RecursorAddress } from './recursor.ts'

const TIMEOUT_MS = 1000

/** Finds recursors that ask this server in turn: each is asked for a random name, which nobody else would bring here. */
export class LoopProbe {
  /** Whether each name under way has come back. */
  readonly #names = new Map<string, boolean>()

  /** The server shows it each name before it passes that on. True: the name is a probe, and must go no further. */
  catches(name: string): boolean {
    if (this.#names.size === 0 || !this.#names.has(name.toLowerCase())) return false
    this.#names.set(name.toLowerCase(), true)
    return true
  }

  /** The recursors whose question came back. */
  async run(recursors: readonly RecursorAddress[]): Promise<readonly RecursorAddress[]> {
    const asked = recursors.map(async (recursor) => {
      // Resolvers answer for reserved domains such as .invalid by themselves.
      const name = `${randomBytes(8).toString('hex')}.loop-probe`
      const resolver = new Resolver({ timeout: TIMEOUT_MS, tries: 1 })
      resolver.setServers([formatHostPort(recursor)])
      this.#names.set(name, false)
      await resolver.resolve4(name).catch(() => [])
      const cameBack = this.#names.get(name) === true
      this.#names.delete(name)
      return cameBack ? [recursor] : []
    })
    return (await Promise.all(asked)).flat()
  }
}
