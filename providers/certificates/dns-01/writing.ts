import type { ClusterZones } from '../../public-dns/keeper/cluster-zones.ts'
import {
  type ChallengeReport,
  type ChallengeRequest,
  type ChallengeWriteResult,
  DnsRequestError,
} from '../../public-dns/keeper/requests.ts'
import type { DnsWriter, NameServer } from '../../public-dns/writer.ts'
import type { ChallengeError } from '../ordering/solver.ts'
import { type Dns01Code, failure } from './errors.ts'
import type { SolverTiming } from './propagation.ts'

/** The values for one name. */
interface Addition extends Pick<ChallengeRequest, 'token' | 'despiteWildcardAt'> {
  readonly name: string
  readonly values: readonly string[]
}

/** What has become of the values at one name, over all zones that hold it. */
export interface TxtWriteResult {
  /** The target of the name's CNAME record, if it has one. */
  readonly alias: string | null
  /** Empty unless one service has the zone, and can tell them. */
  readonly nameServers: readonly NameServer[]
  /** Why a copy of the zone lacks the values. */
  readonly error: ChallengeError | null
  /** Set if the copy that the CA probably sees has held them back for the sake of a wildcard. */
  readonly withheld: WithheldRecord | null
}

/** A TXT record that a service has held back, because by the rules of DNS it would hide a wildcard. */
export interface WithheldRecord {
  readonly provider: DnsWriter['kind']
  /** The names that would begin to exist, the shortest first. */
  readonly hidden: readonly string[]
}

/** What a request to the writer needs. */
export interface WritingCollaborators {
  readonly zones: Pick<ClusterZones, 'changeChallenges'>
  readonly waiting: SolverTiming
}

/** Long enough for `dns_writer` to move, and for its next holder to learn the catalog. */
const WRITE_MS_MAX = 30_000
const PAUSE_MS = 500
/** The finding for each verdict. The first ones tell the most. */
const CODES: readonly (readonly [ChallengeWriteResult['result'], Dns01Code])[] = [
  ['hides', 'dns-challenge-hides-name'],
  ['refused', 'dns-challenge-refused'],
  ['unavailable', 'dns-challenge-no-writer'],
  ['unable', 'dns-challenge-no-writer'],
  ['delegated', 'dns-challenge-no-zone'],
]

/**
 * Has the values written into every copy of the zone, because the CA may see any of them.
 * @throws ChallengeError if none has them, and there is neither an alias nor a withheld record
 */
export async function addValues(
  { name, values, ...rest }: Addition,
  collaborators: WritingCollaborators,
  signal: AbortSignal,
): Promise<TxtWriteResult> {
  const request = { ...rest, add: values.map((value) => ({ name, value })), remove: [] }
  const reports = await send(request, collaborators, signal)
  const verdicts = reports.flatMap((report) => {
    const verdict = report.failure ?? report.verdicts.find((each) => each.name === name)
    return verdict === undefined ? [] : [{ ...report, ...verdict }]
  })
  const alias = verdicts.find(({ result }) => result === 'alias')?.detail ?? null
  const [error = null] = CODES.flatMap(([result, code]) =>
    verdicts
      .filter((each) => each.result === result)
      .map(({ zone, detail }) => failure(code, `zone ${zone}: ${detail}`)),
  )
  const written = verdicts.find(({ result }) => result === 'written')
  // Beside a copy that has the values, a plugin most likely serves the LAN. Cloudflare never does.
  const [withheld = null] = verdicts.flatMap(({ provider, hidden }) =>
    hidden !== undefined && (written === undefined || provider === 'cloudflare')
      ? [{ provider, hidden }]
      : [],
  )
  if (written === undefined && alias === null && withheld === null)
    throw error ?? failure('dns-challenge-no-writer', `the holder of dns_writer has no zone for ${name}`)
  const nameServers = verdicts.length === 1 ? (written?.nameServers ?? []) : []
  return { alias, nameServers, error, withheld }
}

/** Has the values removed, at whichever name they stand. @throws ChallengeError */
export async function removeValues(
  values: readonly string[],
  token: number,
  collaborators: WritingCollaborators,
  signal: AbortSignal,
): Promise<void> {
  const reports = await send({ add: [], remove: values, token }, collaborators, signal)
  const failed = reports.find((report) => report.failure?.result === 'unavailable')
  if (failed !== undefined)
    throw failure('dns-challenge-no-writer', `zone ${failed.zone}: ${failed.failure?.detail}`)
}

/** Repeats the request while time may help. */
async function send(
  request: ChallengeRequest,
  { zones, waiting }: WritingCollaborators,
  signal: AbortSignal,
): Promise<readonly ChallengeReport[]> {
  for (const endsAt = waiting.now() + WRITE_MS_MAX; ; await waiting.sleep(PAUSE_MS, signal)) {
    try {
      const reports = await zones.changeChallenges(request, signal)
      const mayMend = reports.some((report) =>
        [report.failure, ...report.verdicts].some((each) => each?.result === 'unavailable'),
      )
      if (!mayMend || waiting.now() >= endsAt) return reports
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof DnsRequestError)) throw error
      // Waiting does not help with an older release.
      if (error.code === 'DNS_REFUSED' || waiting.now() >= endsAt)
        throw failure('dns-challenge-no-writer', error.message)
    }
  }
}
