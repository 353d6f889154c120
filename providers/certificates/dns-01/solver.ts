import type { HeldLease } from '../../../consensus/client.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { ClusterZones } from '../../public-dns/keeper/cluster-zones.ts'
import { DnsRequestError } from '../../public-dns/keeper/requests.ts'
import { challengeNameOf, isChallengeName } from '../../public-dns/plan/challenge-names.ts'
import { zoneOf } from '../../public-dns/plan/names.ts'
import type { NameServer } from '../../public-dns/writer.ts'
import { dnsDigest } from '../acme/keys.ts'
import { type Challenge, ChallengeError, type Solver } from '../ordering/solver.ts'
import { failure } from './errors.ts'
import { HidingTest } from './hiding-test.ts'
import { awaitValues, type ExpectedTxtRecord, type SolverTiming } from './propagation.ts'
import type { DnsQueries } from './queries.ts'
import { addValues, removeValues, type TxtWriteResult } from './writing.ts'

const obstaclesModule = onFirstUse<typeof import('../../public-dns/writing/obstacles.ts')>(
  import.meta,
  '../../public-dns/writing/obstacles.ts',
)
const nameServersModule = onFirstUse<typeof import('./name-servers.ts')>(import.meta, './name-servers.ts')

/** The settings of DNS-01. */
export interface Dns01Options {
  /** No other type of challenge is allowed. */
  readonly isOnlyChoice: boolean
  /** How long to wait for a value instead of asking the name servers; null to ask them. */
  readonly waitMs: number | null
}

interface Dns01Collaborators {
  readonly zones: Pick<ClusterZones, 'list' | 'changeChallenges'>
  readonly queries: DnsQueries
  readonly waiting: SolverTiming
  /** Whether the CA sees only the public DNS. */
  readonly isCaPublic: () => Promise<boolean>
}

const ALIASES_MAX = 4

/** Answers DNS-01 challenges in the zones of the cluster. Only the DNS writer remembers what was written. */
export class Dns01Solver implements Solver {
  readonly type = 'dns-01'
  readonly #options: () => Dns01Options
  readonly #with: Dns01Collaborators
  readonly #hidingTest: HidingTest

  constructor(options: () => Dns01Options, collaborators: Dns01Collaborators) {
    this.#options = options
    this.#with = collaborators
    this.#hidingTest = new HidingTest(collaborators)
  }

  /** A name outside the zones may lead into one by a CNAME. That is worth a try only if nothing else can prove the name. */
  async serves(name: string, signal: AbortSignal): Promise<boolean> {
    const hasNoOtherWay = name.startsWith('*.') || this.#options().isOnlyChoice
    const zones = await this.#with.zones.list(signal).catch(() => null)
    if (zones === null) return hasNoOtherWay
    return zoneOf(name, zones) !== undefined || (hasNoOtherWay && zones.length > 0)
  }

  async present(challenges: readonly Challenge[], lease: HeldLease, signal: AbortSignal): Promise<void> {
    const byName = Map.groupBy(challenges, ({ name }) => challengeNameOf(name))
    // All end before this does, so that none writes after the caller has withdrawn.
    const outcomes = await Promise.allSettled(
      [...byName].map(([name, same]) => this.#present(name, valuesOf(same), lease.fencingToken, signal)),
    )
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }

  async withdraw(challenges: readonly Challenge[], lease: HeldLease, signal: AbortSignal): Promise<void> {
    if (challenges.length === 0 || (await this.#zones(signal)).length === 0) return
    await removeValues(valuesOf(challenges), lease.fencingToken, this.#with, signal)
  }

  async #present(
    first: string,
    values: readonly string[],
    token: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { queries, waiting, isCaPublic } = this.#with
    const { waitMs } = this.#options()
    const zones = await this.#zones(signal)
    const looksFromOutside = waitMs === null && (await isCaPublic())
    for (let [name, hops] = [first, 0]; hops <= ALIASES_MAX; hops++) {
      const zone = zoneOf(name, zones)
      // This comes first, so that nothing is written where the CA cannot look.
      const outside = looksFromOutside
        ? await nameServersModule().publicAuthority(name, queries, signal)
        : null
      if (zone === undefined) {
        name = targetOf(
          name,
          outside === null ? await nameServersModule().localAlias(name, queries, signal) : outside.alias,
          zones,
        )
        continue
      }
      // The zone may be a copy for the LAN, without the CNAME. Any other target may come from a wildcard, which only the writer can tell.
      if (outside?.alias && isChallengeName(outside.alias)) {
        name = outside.alias
        continue
      }
      if (!obstaclesModule().isWritableName(name, zone))
        throw failure('dns-challenge-no-zone', `${name} is no name that DNS allows`)
      const written = await addValues({ name, values, token }, this.#with, signal)
      if (written.alias !== null) {
        name = targetOf(name, written.alias, zones)
        continue
      }
      if (waitMs !== null) {
        // With a fixed wait, no name server is queried, so there is no way to test whether the withheld record would hide a
        // wildcard.
        if (written.withheld !== null) throw written.error
        return waiting.sleep(waitMs, signal)
      }
      const servers = outside?.servers ?? (await this.#localServers(zone, written.nameServers, signal))
      return this.#makeSeen({ name, values, servers }, written, token, signal)
    }
    throw failure('dns-challenge-no-zone', `more than ${ALIASES_MAX} CNAME records follow ${first}`)
  }

  /** Writes what was held back if that does no harm, and waits for the servers. */
  async #makeSeen(
    expected: ExpectedTxtRecord,
    written: TxtWriteResult,
    token: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { name, values, servers } = expected
    const { withheld } = written
    if (withheld !== null) {
      if (await this.#hidingTest.hides(withheld, servers, token, signal)) throw written.error
      await addValues({ name, values, token, despiteWildcardAt: withheld.provider }, this.#with, signal)
    }
    await awaitValues(expected, this.#with, signal).catch((error) => {
      const isUnseen = error instanceof ChallengeError && error.code === 'dns-challenge-unseen'
      throw (isUnseen && withheld === null && written.error) || error
    })
  }

  #localServers(
    zone: string,
    told: readonly NameServer[],
    signal: AbortSignal,
  ): Promise<readonly NameServer[]> {
    const { queries } = this.#with
    return told.length > 0
      ? nameServersModule().withAddresses(told, queries, signal)
      : nameServersModule().localServers(zone, queries, signal)
  }

  #zones(signal: AbortSignal): Promise<readonly string[]> {
    return this.#with.zones.list(signal).catch((error) => {
      throw error instanceof DnsRequestError ? failure('dns-challenge-no-writer', error.message) : error
    })
  }
}

function valuesOf(challenges: readonly Challenge[]): readonly string[] {
  return challenges.map(({ keyAuthorization }) => dnsDigest(keyAuthorization))
}

/** The name at which the CA looks instead of `name`. Whoever controls a CNAME must not get any other record written. */
function targetOf(name: string, alias: string | null, zones: readonly string[]): string {
  if (alias !== null && isChallengeName(alias)) return alias
  const problem =
    alias === null
      ? 'is in no zone that the cluster writes'
      : `is a CNAME to ${alias}, which does not begin with _acme-challenge`
  const example =
    zones.length === 0
      ? ''
      : `; a CNAME to ${challengeNameOf(zones[0] ?? '')} would lead into one of its zones`
  throw failure('dns-challenge-no-zone', `${name} ${problem}${example}`)
}
