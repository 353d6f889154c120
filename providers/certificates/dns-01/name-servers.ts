/*
 * Which servers a CA asks. A public CA follows the delegations from the top, so this does too: with split DNS, the resolver of this
 * host would name the servers of the LAN. A private CA most likely sees what this host sees.
 */
import { messageOf } from '../../../runtime/errors.ts'
import { isPublic } from '../../node-facts/addresses.ts'
import { ancestry } from '../../public-dns/plan/names.ts'
import type { Answer, WireRecord } from '../../public-dns/rfc2136/wire.ts'
import type { NameServer } from '../../public-dns/writer.ts'
import { isAddressType } from '../../public-dns/writing/records.ts'
import { failure } from './errors.ts'
import type { DnsQueries } from './queries.ts'

const PORT = 53
const SERVERS_MAX = 16
const ADDRESSES_MAX = 4
/** How many servers of a zone are asked for the way down. */
const TRIES_MAX = 4

/** The servers of the zone that holds a name, and the target of the name's CNAME record if it has one. */
export interface ZoneAuthority {
  readonly servers: readonly NameServer[]
  readonly alias: string | null
}

/** Follows the delegations of the public DNS down to `name`. @throws ChallengeError */
export async function publicAuthority(
  name: string,
  queries: DnsQueries,
  signal: AbortSignal,
): Promise<ZoneAuthority> {
  const path = ancestry(name).toReversed()
  const [top = name] = path
  let zone = top
  let servers = named(await resolve(top, 'NS', queries, signal))
  if (servers.length === 0) throw notPublic(name, `there is no top-level domain ${top}`)
  for (;;) {
    // The top has many servers, and one is enough.
    const found = await withAddresses(zone === top ? servers.slice(0, TRIES_MAX) : servers, queries, signal)
    servers = found.map(withPublicAddresses).filter(({ addresses }) => addresses.length > 0)
    if (servers.length === 0 && found.some(({ addresses }) => addresses.length > 0))
      throw notPublic(name, `the name servers of ${zone} have only private addresses`)
    const below = path.slice(path.indexOf(zone) + 1)
    const referralOf = (answer: Answer) =>
      answer.authority.filter((record) => record.type === 'NS' && below.includes(record.name))
    const answer = await askAny(servers, name, (each) => referralOf(each).length > 0, queries, signal)
    if (answer === null) throw noAnswer(`no name server of ${zone} answers this host`)
    const referral = answer.isAuthoritative ? [] : referralOf(answer)
    if (referral[0] === undefined) {
      if (zone === top) throw notPublic(name, `the servers of ${top} know no domain for it`)
      const alias = answer.records.find((record) => record.name === name && record.type === 'CNAME')
      return { servers, alias: alias?.value ?? null }
    }
    zone = referral[0].name
    servers = named(
      referral.map(({ value }) => value),
      answer.additional,
    )
  }
}

/** The servers of the zone that holds `domain`, as the resolver of this host tells them. @throws ChallengeError */
export async function localServers(
  domain: string,
  queries: DnsQueries,
  signal: AbortSignal,
): Promise<readonly NameServer[]> {
  for (const zone of ancestry(domain).slice(0, Math.max(1, ancestry(domain).length - 1))) {
    const names = await resolve(zone, 'NS', queries, signal)
    if (names.length > 0) return withAddresses(named(names), queries, signal)
  }
  throw noAnswer(`the resolver of this host knows no name server of ${domain}`)
}

/** The target of a CNAME record as the resolver of this host tells it; null without one. @throws ChallengeError */
export async function localAlias(
  name: string,
  queries: DnsQueries,
  signal: AbortSignal,
): Promise<string | null> {
  return (await resolve(name, 'CNAME', queries, signal))[0] ?? null
}

/** Looks up the addresses of the servers that have none. One that the resolver does not know stays without. */
export function withAddresses(
  servers: readonly NameServer[],
  queries: DnsQueries,
  signal: AbortSignal,
): Promise<readonly NameServer[]> {
  return Promise.all(
    servers.map(async ({ name, addresses }) => {
      if (addresses.length > 0) return { name, addresses: addresses.slice(0, ADDRESSES_MAX) }
      const lookUp = (type: 'A' | 'AAAA') => queries.resolve(name, type, signal).catch(() => [])
      const hosts = (await Promise.all([lookUp('A'), lookUp('AAAA')])).flat().slice(0, ADDRESSES_MAX)
      return { name, addresses: hosts.map((host) => ({ host, port: PORT })) }
    }),
  )
}

/** The first answer that is authoritative or leads on; null if none comes. */
async function askAny(
  servers: readonly NameServer[],
  name: string,
  leadsOn: (answer: Answer) => boolean,
  queries: DnsQueries,
  signal: AbortSignal,
): Promise<Answer | null> {
  const done = new AbortController()
  const either = AbortSignal.any([signal, done.signal])
  const asked = servers
    .slice(0, TRIES_MAX)
    .flatMap(({ addresses }) => addresses)
    .map(async (address) => {
      const answer = await queries.ask(address, name, 'CNAME', either)
      if (answer.isAuthoritative || leadsOn(answer)) return answer
      throw new Error('it is no authority')
    })
  const answer = await Promise.any(asked).catch(() => null)
  done.abort()
  signal.throwIfAborted()
  return answer
}

/** @param glue the addresses that came with a referral */
function named(names: readonly string[], glue: readonly WireRecord[] = []): readonly NameServer[] {
  return names.slice(0, SERVERS_MAX).map((name) => ({
    name,
    addresses: glue
      .filter((record) => record.name === name && isAddressType(record.type))
      .map(({ value: host }) => ({ host, port: PORT })),
  }))
}

function withPublicAddresses({ name, addresses }: NameServer): NameServer {
  return { name, addresses: addresses.filter(({ host }) => isPublic(host, 4) || isPublic(host, 6)) }
}

function resolve(
  name: string,
  type: 'NS' | 'CNAME',
  queries: DnsQueries,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return queries.resolve(name, type, signal).catch((error) => {
    signal.throwIfAborted()
    throw noAnswer(
      `the resolver of this host does not tell the ${type} record of ${name} (${messageOf(error)})`,
    )
  })
}

const noAnswer = (message: string): Error => failure('dns-challenge-no-answer', message)
const notPublic = (name: string, why: string): Error =>
  failure('dns-challenge-not-public', `a public CA cannot look up ${name}: ${why}`)
