import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { abridged } from '../../../../runtime/text.ts'
import type { Host } from '../../../contract/host.ts'
import { explained, type Finding, findingsOf } from '../../../findings/finding.ts'
import type { ReachConfig } from '../settings.ts'
import type { BridgeClients } from './clients.ts'
import type { ContainerGate, ContainerRefusal } from './container-gate.ts'
import { BRIDGE_CODES } from './findings.ts'
import { isLoopbackRange } from './local-route.ts'

const clientsModule = onFirstUse<typeof import('./clients.ts')>(import.meta, './clients.ts')
const gateModule = onFirstUse<typeof import('./container-gate.ts')>(import.meta, './container-gate.ts')

const finding = findingsOf(BRIDGE_CODES)
const NAMED_MAX = 3

type AdmissionHost = Pick<Host<ReachConfig>, 'node' | 'options' | 'views' | 'isAccessOff' | 'clock' | 'log'>

/** Applies `providers.reach.containers`, and reports on it. It loads nothing while no container can reach the listeners. */
export class ContainerAdmission {
  readonly #host: AdmissionHost
  #knownClients: BridgeClients | null = null
  #gate: ContainerGate | null = null

  constructor(host: AdmissionHost) {
    this.#host = host
  }

  /** Whether the container at this address may connect to a service. Never rejects. */
  async admits(address: string, service: string): Promise<boolean> {
    const { clock, log } = this.#host
    if (this.#host.options().containers !== 'labelled') return true
    this.#gate ??= new (gateModule().ContainerGate)({ clients: this.#clients, clock, log })
    return await this.#gate.admits(address, service)
  }

  /** Finds the containers that were refused, or that get in only because nobody has chosen. `services`: those with a listener here. */
  findings(services: () => readonly string[]): readonly Finding[] {
    const { node } = this.#host
    const { containers, range } = this.#host.options()
    if (containers === 'labelled') return (this.#gate?.refusals() ?? []).map((each) => refused(node, each))
    if (containers === 'all' || isLoopbackRange(range)) return []
    const names = this.#clients.outsiders(services()).map((name) => `"${name}"`)
    if (names.length === 0) return []
    const texts = explained(
      `every container on ${node} can use tunnels and the addresses of services`,
      `that includes ${abridged(names, NAMED_MAX)}`,
    )
    return [finding('tunnels-open', { node, ...texts })]
  }

  get #clients(): BridgeClients {
    const { views, clock } = this.#host
    this.#knownClients ??= new (clientsModule().BridgeClients)({
      fates: () => views.containers?.source.fates() ?? [],
      polls: () => views.traefik?.polls.list() ?? [],
      isAccessOff: () => this.#host.isAccessOff(),
      clock,
    })
    return this.#knownClients
  }
}

function refused(node: string, { client, isKnown, service }: ContainerRefusal): Finding {
  const texts = explained(
    `the container ${isKnown ? `"${client}"` : `at ${client}`} on ${node} may not connect to "${service}"`,
    isKnown
      ? 'its label constellation.reach.services does not name that service'
      : 'the agent does not know that container',
  )
  return finding('container-not-admitted', { node, service, subject: `${client}:${service}`, ...texts })
}
