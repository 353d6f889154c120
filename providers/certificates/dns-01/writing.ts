import type { ClusterZones } from '../../dns/keeper/cluster-zones.ts'
import {
  type ChallengeReport,
  type ChallengeRequest,
  DnsRequestError,
  type Verdict,
} from '../../dns/keeper/requests.ts'
import type { NameServer } from '../../dns/writer.ts'
import type { ChallengeError } from '../ordering/solver.ts'
import { type Dns01Code, failure } from './errors.ts'
import type { Waiting } from './propagation.ts'

/** What has become of the values at one name, over all zones that hold it. */
export type Written =
  | { readonly alias: string }
  | {
      readonly alias: null
      /** Empty unless one service has the zone, and can tell them. */
      readonly nameServers: readonly NameServer[]
      /** Why another copy of the zone lacks the values. */
      readonly elsewhere: ChallengeError | null
    }

interface Collaborators {
  readonly zones: Pick<ClusterZones, 'changeChallenges'>
  readonly waiting: Waiting
}

/** Long enough for `dns_writer` to move, and for its next holder to learn the catalog. */
const WRITE_MS_MAX = 30_000
const PAUSE_MS = 500
/** The finding for each verdict. The first ones tell the most. */
const CODES: readonly (readonly [Verdict['result'], Dns01Code])[] = [
  ['hides', 'dns-challenge-hides-name'],
  ['refused', 'dns-challenge-refused'],
  ['unavailable', 'dns-challenge-no-writer'],
  ['unable', 'dns-challenge-no-writer'],
  ['delegated', 'dns-challenge-no-zone'],
]

/** Has the values written into every copy of the zone, because the CA may see any of them. @throws ChallengeError if none has them */
export async function addValues(
  {
    name,
    values,
    token,
  }: { readonly name: string; readonly values: readonly string[]; readonly token: number },
  collaborators: Collaborators,
  signal: AbortSignal,
): Promise<Written> {
  const request = { add: values.map((value) => ({ name, value })), remove: [], token }
  const reports = await send(request, collaborators, signal)
  const verdicts = reports.flatMap((report) => {
    const verdict = report.failure ?? report.verdicts.find((each) => each.name === name)
    return verdict === undefined ? [] : [{ ...report, ...verdict }]
  })
  const alias = verdicts.find(({ result }) => result === 'alias')
  if (alias !== undefined) return { alias: alias.detail }
  const [error = null] = CODES.flatMap(([result, code]) =>
    verdicts
      .filter((each) => each.result === result)
      .map(({ zone, detail }) => failure(code, `zone ${zone}: ${detail}`)),
  )
  const [written, ...more] = verdicts.filter(({ result }) => result === 'written')
  if (written === undefined)
    throw error ?? failure('dns-challenge-no-writer', `the holder of dns_writer has no zone for ${name}`)
  return { alias: null, nameServers: more.length === 0 ? written.nameServers : [], elsewhere: error }
}

/** Has the values removed, at whichever name they stand. @throws ChallengeError */
export async function removeValues(
  values: readonly string[],
  token: number,
  collaborators: Collaborators,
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
  { zones, waiting }: Collaborators,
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
