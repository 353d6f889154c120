import { hash } from 'node:crypto'
import { seededRandom } from '../../seeded-random.ts'
import { Events } from './events.ts'
import { Host } from './host.ts'
import { Network } from './network.ts'

/** Stack traces begin their files with this, which must not make the traces of two checkouts differ. */
const CHECKOUT = new URL('../../../', import.meta.url).href

/** Simulated hosts, the wires between them, and one virtual time. The seed decides all that is left to chance. */
export class World {
  readonly seed: number
  /** The Unix time at which it begins. */
  readonly beganMs = Date.UTC(2030, 0, 7, 9)
  readonly events = new Events()
  readonly hosts: Host[] = []
  readonly random: () => number
  readonly network: Network
  /** The faults, the commands and their output, and the logs of the services, each line with its time and host. */
  readonly trace: string[] = []
  /** What has ended the scene early. */
  failure: { readonly error: unknown } | null = null

  constructor(seed: number) {
    this.seed = seed
    this.random = seededRandom(seed)
    this.network = new Network(this.events, this.hosts, this.random)
  }

  /** Adds a host, which is off. The hosts have the addresses 10.0.0.1 and up, and visitors 10.0.0.100 and up. */
  addHost(name: string, { isVisitor = false } = {}): Host {
    const last = (isVisitor ? 100 : 1) + this.hosts.filter((host) => host.isVisitor === isVisitor).length
    const host = new Host(this, { name, address: `10.0.0.${last}`, isVisitor })
    this.hosts.push(host)
    return host
  }

  note(who: string, text: string): void {
    const prefix = `${(this.events.nowMs / 1000).toFixed(4)} ${who} `
    for (const line of text.replaceAll(CHECKOUT, '').trimEnd().split('\n')) this.trace.push(prefix + line)
  }

  /** Ends the scene with this error, whoever catches it. */
  fail(error: unknown): void {
    this.failure ??= { error }
  }

  /** Fails the scene because a fake was asked for something that it does not implement. */
  refuse(what: string): never {
    const error = new Error(`the simulated world does not implement ${what}`)
    this.fail(error)
    throw error
  }

  hex(digits: number): string {
    return Array.from({ length: digits }, () => Math.floor(this.random() * 16).toString(16)).join('')
  }

  /** Equal for two runs only if their traces are equal and all their events came at the same times. */
  digest(): string {
    return `${this.events.count}-${hash('sha256', [this.events.checksum, ...this.trace].join('\n')).slice(0, 16)}`
  }
}
