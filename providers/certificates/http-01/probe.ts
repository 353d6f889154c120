import { takesConnections } from '../../../runtime/takes-connections.ts'
import type { Challenge } from '../ordering/solver.ts'
import { fetchToken, type TokenFault, type TraefikEntrance } from './fetch-token.ts'

const CONNECT_MS = 1000

/** Where a Traefik may be. */
export interface TraefikLocation {
  /** In the order of their likelihood. */
  readonly entrances: readonly TraefikEntrance[]
  /**
   * `set`: a setting names the entrance. `local`: Traefik runs on this host. `remote`: its polls come from another address,
   * which may be that of a router or a proxy.
   */
  readonly kind: 'set' | 'local' | 'remote'
}

/** `unseen`: Traefik was not found, so it listens on other ports or behind a firewall, or has stopped. */
export type TokenProbeOutcome = 'served' | 'unseen' | TokenFault

/** Fetches the tokens from one Traefik. It is enough that one of its possible entrances serves them. Never rejects. */
export async function probeTraefik(
  { entrances, kind }: TraefikLocation,
  challenges: readonly Challenge[],
  signal: AbortSignal,
): Promise<TokenProbeOutcome> {
  const open = kind === 'set' ? entrances : await openOf(entrances)
  const faults = await Promise.all(open.map((entrance) => firstFault(challenges, entrance, signal)))
  if (faults.includes(null)) return 'served'
  const [fault] = faults
    .filter((each) => each !== null)
    .toSorted((a, b) => Number(isVague(a)) - Number(isVague(b)))
  return fault === undefined || (kind === 'remote' && isVague(fault)) ? 'unseen' : fault
}

/** What was seen need not have been a Traefik. */
export function isVague({ code }: TokenFault): boolean {
  return code === 'challenge-port-closed' || code === 'challenge-intercepted'
}

async function firstFault(
  challenges: readonly Challenge[],
  entrance: TraefikEntrance,
  signal: AbortSignal,
): Promise<TokenFault | null> {
  for (const challenge of challenges) {
    const fault = await fetchToken(challenge, entrance, signal)
    if (fault !== null) return fault
  }
  return null
}

/** Those with an open port for HTTP. If there are none, those with one for HTTPS: there a Traefik may lack port 80. */
async function openOf(entrances: readonly TraefikEntrance[]): Promise<readonly TraefikEntrance[]> {
  for (const scheme of ['http', 'https'] as const) {
    const areOpen = await Promise.all(
      entrances.map((entrance) => takesConnections(entrance[scheme], CONNECT_MS)),
    )
    if (areOpen.includes(true)) return entrances.filter((_, at) => areOpen[at])
  }
  return []
}
