import type { DnsWriter } from '../writer.ts'
import { NOT_LIVE } from './reconciler.ts'
import type { ChallengeReport, ChallengeRequest, ChallengeWriteResult } from './requests.ts'

/** What became of a request in one zone. */
export type ChallengeOutcome = Omit<ChallengeReport, 'zone' | 'provider'>

interface Zone {
  /** Runs a round with the request. Answers the verdicts so far, or null if the zone is not confirmed. */
  readonly round: () => Promise<readonly ChallengeWriteResult[] | null>
  readonly writer: Pick<DnsWriter, 'nameServers'>
}

/** A value takes one round for its stand-ins and one for itself, unless somebody edits the zone meanwhile. */
const ROUNDS_MAX = 3
const NOT_READY = {
  result: 'unavailable',
  detail: 'it is not ready for the record; see `constellation dns plan`',
} as const

/** The outcome of a request that does not concern the zone. */
export const NOTHING_TO_DO: ChallengeOutcome = { failure: null, verdicts: [], nameServers: [] }

/** The outcome of a request that failed as a whole. */
export function notCarriedOut(result: 'unable' | 'unavailable', detail: string): ChallengeOutcome {
  return { ...NOTHING_TO_DO, failure: { result, detail } }
}

/** Runs rounds until each name of the request has a verdict. @throws what a round throws */
export async function carryOut(
  { add }: ChallengeRequest,
  { round, writer }: Zone,
  signal: AbortSignal,
): Promise<ChallengeOutcome> {
  const names = [...new Set(add.map(({ name }) => name))]
  for (let rounds = 1; ; rounds++) {
    signal.throwIfAborted()
    const given = await round()
    if (given === null) return notCarriedOut('unable', NOT_LIVE.unconfirmed)
    if (given.length < names.length && rounds < ROUNDS_MAX) continue
    const verdicts = names.map((name) => given.find((each) => each.name === name) ?? { name, ...NOT_READY })
    const isWritten = verdicts.some(({ result }) => result === 'written')
    return { failure: null, verdicts, nameServers: (isWritten && (await writer.nameServers?.(signal))) || [] }
  }
}
