import type { Logger } from 'pino'
import type { Timers } from '../../../../runtime/clock.ts'
import type { BridgeClients } from './clients.ts'

/** A container that was not allowed to connect. */
export interface ContainerRefusal {
  /** Its name, or its address if the agent does not know it. */
  readonly client: string
  readonly isKnown: boolean
  readonly service: string
  readonly atMs: number
}

interface GateCollaborators {
  readonly clients: Pick<BridgeClients, 'mayUse' | 'nameAt'>
  readonly clock: Timers
  readonly log: Logger
}

/** A container may connect before the agent has inspected it, which the agent puts off for two seconds at most. */
export const WAIT_MS = 5_000
const LOOK_MS = 50
/** Each waiting connection takes a descriptor. */
export const WAITING_MAX = 256
const REMEMBERED_MS = 60_000
const REFUSALS_MAX = 64

/** Decides about the connections of containers in bridge networks, and remembers whom it has refused. */
export class ContainerGate {
  readonly #with: GateCollaborators
  /** By client and service. */
  readonly #refusals = new Map<string, ContainerRefusal>()
  #waiting = 0

  constructor(collaborators: GateCollaborators) {
    this.#with = collaborators
  }

  /** Whether the container at this address may connect to a service. The answer takes up to `WAIT_MS`. Never rejects. */
  async admits(address: string, service: string): Promise<boolean> {
    const { clients, clock } = this.#with
    const untilMs = clock.now() + WAIT_MS
    let name: string | undefined
    while (!clients.mayUse(address, service)) {
      name = clients.nameAt(address) ?? name
      // A container that keeps trying must not take the places of those that have just started.
      const isRepeated = this.refusals().some(({ client }) => client === name)
      if (isRepeated || this.#waiting >= WAITING_MAX || clock.now() >= untilMs) {
        this.#note({ client: name ?? address, isKnown: name !== undefined, service, atMs: clock.now() })
        return false
      }
      this.#waiting++
      await new Promise<void>((resolve) => clock.after(LOOK_MS, resolve))
      this.#waiting--
    }
    for (const client of [address, clients.nameAt(address)]) this.#refusals.delete(`${client} ${service}`)
    return true
  }

  /** Returns the refusals of the last minute, and drops older ones. */
  refusals(): readonly ContainerRefusal[] {
    const sinceMs = this.#with.clock.now() - REMEMBERED_MS
    for (const [key, { atMs }] of this.#refusals) if (atMs <= sinceMs) this.#refusals.delete(key)
    return [...this.#refusals.values()]
  }

  #note(refusal: ContainerRefusal): void {
    const { client, service } = refusal
    const key = `${client} ${service}`
    if (!this.#refusals.has(key)) {
      if (this.#refusals.size >= REFUSALS_MAX) return
      this.#with.log.warn(
        { container: client, service },
        'refused a container; to admit it, name the service in its label constellation.reach.services',
      )
    }
    this.#refusals.set(key, refusal)
  }
}
