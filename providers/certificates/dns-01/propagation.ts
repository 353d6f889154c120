import { formatHostPort, type HostPort } from '../../../discovery/host-port.ts'
import type { NameServer } from '../../public-dns/writer.ts'
import { failure } from './errors.ts'
import type { DnsQueries } from './queries.ts'

/** Time, as the solver uses it. */
export interface SolverTiming {
  /** Monotonic milliseconds. */
  now(): number
  /** @throws the reason of the signal */
  sleep(ms: number, signal: AbortSignal): Promise<void>
}

/** A TXT record, and who has to show its values. */
export interface ExpectedTxtRecord {
  readonly name: string
  readonly values: readonly string[]
  readonly servers: readonly NameServer[]
}

export const SHOW_MS_MAX = 120_000
/** A server that does not answer this host may answer the CA. It gets this much more time than the others needed. */
const SILENT_MS = 10_000
/** If no server answers for so long, more waiting will not help. */
const ALL_SILENT_MS = 20_000
const PAUSE_MS = { min: 100, max: 2000 }

/**
 * Resolves when every server that answers shows the values. A CA passes over a server that is down, but believes one that lags.
 * @throws ChallengeError
 */
export async function awaitValues(
  { name, values, servers }: ExpectedTxtRecord,
  { queries, waiting }: { readonly queries: DnsQueries; readonly waiting: SolverTiming },
  signal: AbortSignal,
): Promise<void> {
  /** What each address has last answered. One that has shown the values is asked no more. */
  const shows = new Map<HostPort, boolean>()
  const look = async (address: HostPort): Promise<void> => {
    const answer = await queries.ask(address, name, 'TXT', signal).catch(() => null)
    if (!answer?.isAuthoritative) return
    const texts = answer.records.filter((record) => record.name === name && record.type === 'TXT')
    shows.set(
      address,
      values.every((value) => texts.some((record) => record.value === value)),
    )
  }
  const those = (state: boolean) =>
    servers.filter(({ addresses }) => addresses.some((each) => shows.get(each) === state))
  const begunAt = waiting.now()
  let shownAt: number | null = null
  for (;;) {
    await Promise.all(
      servers.flatMap(({ addresses }) => addresses.filter((each) => !shows.get(each)).map(look)),
    )
    signal.throwIfAborted()
    const [lagging, showing] = [those(false), those(true)]
    const waitedMs = waiting.now() - begunAt
    shownAt = lagging.length === 0 && showing.length > 0 ? (shownAt ?? waiting.now()) : null
    if (shownAt !== null && (showing.length === servers.length || waiting.now() - shownAt >= SILENT_MS))
      return
    if (shows.size === 0 && waitedMs >= ALL_SILENT_MS)
      throw failure(
        'dns-challenge-no-answer',
        `no name server of ${name} answers this host: ${listed(servers)}`,
        // The value is written, and the servers may answer the CA.
        true,
      )
    if (lagging.length > 0 && waitedMs >= SHOW_MS_MAX) {
      const others = showing.filter((server) => !lagging.includes(server))
      const rest =
        others.length > 0 ? `; it is on ${listed(others)}` : ', so the CA may see another copy of the zone'
      throw failure(
        'dns-challenge-unseen',
        `the TXT record ${name} was written, but after ${SHOW_MS_MAX / 1000} s its value is not on ${listed(lagging)}${rest}`,
      )
    }
    await waiting.sleep(Math.min(PAUSE_MS.max, Math.max(PAUSE_MS.min, waitedMs / 4)), signal)
  }
}

function listed(servers: readonly NameServer[]): string {
  const told = servers
    .slice(0, 4)
    .map(
      ({ name, addresses: [first] }) =>
        `${name} (${first === undefined ? 'no address' : formatHostPort(first)})`,
    )
  return told.join(', ') || 'the zone has no NS record'
}
