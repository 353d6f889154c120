import { readFileSync } from 'node:fs'
import type { Host } from '../../real/hosts/host.ts'
import { nowMs } from './visitor.ts'

const EVERY_MS = 20
const CHANGES_MAX = 10_000

/** From this time of `nowMs` on, these hosts had the address. */
export interface Change {
  readonly at: number
  readonly holders: readonly string[]
}

/** Reads from the kernel which hosts have an address, also those whose cable is pulled. */
export class AddressWatch {
  /** While this is true, it notes no changes. */
  isResting = false
  readonly #changes: Change[] = []
  readonly #hosts: readonly Host[]
  readonly #address: string
  readonly #timer: NodeJS.Timeout

  constructor(hosts: readonly Host[], address: string) {
    this.#hosts = hosts
    this.#address = address
    this.#timer = setInterval(() => {
      if (this.isResting) return
      const holders = this.holders().map(({ name }) => name)
      if (holders.join() === this.#changes.at(-1)?.holders.join()) return
      if (this.#changes.push({ at: nowMs(), holders }) > CHANGES_MAX) this.#changes.shift()
    }, EVERY_MS)
  }

  /** The hosts that have the address now. */
  holders(): Host[] {
    const found = this.#hosts.filter((host) => this.#has(host))
    // Hosts are read one after another: only those that still have it had it at once.
    return found.length > 1 ? found.filter((host) => this.#has(host)) : found
  }

  /** Each time that the address came to a host or left one, from this time of `nowMs` on. */
  changesSince(from: number): Change[] {
    return this.#changes.filter(({ at }) => at >= from)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #has({ pid }: Host): boolean {
    try {
      return readFileSync(`/proc/${pid}/net/fib_trie`, 'utf8').includes(`-- ${this.#address}\n`)
    } catch {
      // The host has no power.
      return false
    }
  }
}
