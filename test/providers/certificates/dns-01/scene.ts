import type { HeldLease } from '../../../../consensus/client.ts'
import { dnsDigest } from '../../../../providers/certificates/acme/keys.ts'
import { type DnsQueries, networkQueries } from '../../../../providers/certificates/dns-01/queries.ts'
import { type Dns01Options, Dns01Solver } from '../../../../providers/certificates/dns-01/solver.ts'
import type { Challenge } from '../../../../providers/certificates/ordering/solver.ts'
import type { ChallengeReport } from '../../../../providers/public-dns/keeper/requests.ts'
import type { ZoneOptions } from '../../../../providers/public-dns/keeper/zone-keeper.ts'
import { ancestry, zoneOf } from '../../../../providers/public-dns/plan/names.ts'
import type { Answer, WireRecord } from '../../../../providers/public-dns/rfc2136/wire.ts'
import type { DnsWriter } from '../../../../providers/public-dns/writer.ts'
import { isWithin } from '../../../../providers/public-dns/writing/records.ts'
import { World, ZONE } from '../../public-dns/keeper/world.ts'
import { type Bind, startBind } from '../../public-dns/servers/bind.ts'
import type { TestZone } from '../../public-dns/servers/test-zone.ts'

export const signal: AbortSignal = new AbortController().signal
export const at = (label: string): string => `${label}.${ZONE}`
export const txtName = (label: string): string => at(`_acme-challenge.${label}`)

export function challenge(name: string, token = name): Challenge {
  return { name, token, keyAuthorization: `${token}.thumbprint` }
}

export const digestOf = ({ keyAuthorization }: Challenge): string => dnsDigest(keyAuthorization)

export function lease(fencingToken = 5): HeldLease {
  return {
    fencingToken,
    holds: () => true,
    guard: { verb: 'check-session', key: '', session: '' },
  } as HeldLease
}

/** BIND for the zone of `World`, with the policy of the docs. */
export function startZone(options: Parameters<typeof startBind>[0] = {}): Promise<Bind> {
  return startBind({ zone: ZONE, grants: 'grant agent zonesub A AAAA TXT;', ...options })
}

export function answerOf(
  records: readonly Pick<WireRecord, 'name' | 'type' | 'value'>[],
  more: Partial<Answer> = {},
): Answer {
  const none = Buffer.alloc(0)
  return {
    bytes: none,
    rcode: 'NOERROR',
    isAuthoritative: true,
    records: records.map((record) => ({ ...record, ttlSeconds: 60, proxied: false, data: none })),
    authority: [],
    additional: [],
    signature: null,
    ...more,
  }
}

/** Real queries to name servers. A question to a resolver is a mistake of the solver. */
export const WITHOUT_RESOLVER: DnsQueries = {
  ask: networkQueries(() => []).ask,
  resolve: (name) => Promise.reject(new Error(`a resolver was asked for ${name}`)),
}

/** When a wildcard answers: for names that do not exist, also for those that exist without records, or for all without records. */
export type Wildcards = 'by the rules' | 'only for empty names' | 'never hidden'

/** One name server, which answers from the records of a fake. */
export function servedFrom(zone: TestZone, wildcards: Wildcards): DnsQueries {
  return {
    async ask(_server, name, type) {
      const records = await zone.records()
      const at = (owner: string) => records.filter((record) => record.name === owner)
      const exists = (owner: string) => records.some((record) => isWithin(record.name, owner))
      const passesEmpty =
        wildcards === 'never hidden' || (wildcards === 'only for empty names' && exists(name))
      const closest = ancestry(name).find((each) => (passesEmpty ? at(`*.${each}`).length > 0 : exists(each)))
      const found = at(name).length > 0 || closest === name ? at(name) : at(`*.${closest}`)
      return answerOf(
        found
          .filter((record) => [type, 'CNAME'].includes(record.type))
          .map((record) => ({ ...record, name })),
      )
    },
    resolve: async (_name, type) => ({ NS: ['ns.test'], A: ['203.0.113.53'], AAAA: [], CNAME: [] })[type],
  }
}

/** The solver, and the keeper of each copy of the zone. Time passes only while the solver or the test waits. */
export class Scene {
  readonly world: World
  readonly worlds: readonly World[]
  readonly solver: Dns01Solver
  options: Dns01Options = { isOnlyChoice: false, waitMs: null }
  isCaPublic = false
  /** For how long the solver has waited. */
  waitedMs = 0
  onSleep = async (): Promise<void> => {}

  constructor(
    writers: DnsWriter | readonly DnsWriter[],
    queries: DnsQueries,
    options: Partial<ZoneOptions> = {},
  ) {
    this.worlds = [writers].flat().map((writer) => new World({ writer, ...options }))
    this.world = this.worlds[0] as World
    this.solver = new Dns01Solver(() => this.options, {
      zones: {
        list: async () => [ZONE],
        changeChallenges: async (request) => {
          const challenges = { ...request, add: request.add.filter(({ name }) => zoneOf(name, [ZONE])) }
          const answers = this.worlds.map(({ keeper }) =>
            keeper.answer({ action: 'challenge', challenges }, signal),
          )
          return JSON.parse(JSON.stringify(await Promise.all(answers))) as ChallengeReport[]
        },
      },
      queries,
      waiting: {
        now: () => this.waitedMs,
        sleep: async (ms) => {
          this.waitedMs += ms
          await this.onSleep()
          await this.pass(ms / 1000)
        },
      },
      isCaPublic: async () => this.isCaPublic,
    })
  }

  async pass(seconds: number): Promise<void> {
    for (const world of this.worlds) await world.pass(seconds)
  }

  present(...challenges: Challenge[]): Promise<void> {
    return this.solver.present(challenges, lease(), signal)
  }

  withdraw(...challenges: Challenge[]): Promise<void> {
    return this.solver.withdraw(challenges, lease(), signal)
  }
}

/** The TXT values at a name, sorted. */
export async function textsAt(zone: TestZone, name: string): Promise<readonly string[]> {
  const records = await zone.records()
  return records
    .filter((record) => record.name === name && record.type === 'TXT')
    .map(({ value }) => value)
    .sort()
}

/** All records but the fence, as sorted lines. */
export async function contentsOf(zone: TestZone): Promise<readonly string[]> {
  const records = await zone.records()
  return records
    .filter(({ name }) => !name.startsWith('fence-'))
    .map(({ name, ttlSeconds, type, value }) => `${name} ${ttlSeconds} ${type} ${value}`)
    .sort()
}
