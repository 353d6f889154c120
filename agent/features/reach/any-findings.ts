import type { Catalog, CatalogInstance, MappedCatalog } from '../../../discovery/catalog/types.ts'
import { wishesOf, wishOf } from '../../../discovery/catalog/wishes.ts'
import { claims, livingClaims } from '../../../providers/reach/any/claims.ts'
import { type AnyName, NAMES_MAX, TAGS_MAX } from '../../../providers/reach/any/names.ts'
import type { AnyProxy } from '../../../providers/reach/any/proxy.ts'
import { asks, copiesOf, type ServiceCatalog } from '../../../providers/reach/any/services.ts'
import type { LocalListeners } from '../../../providers/reach/listeners.ts'
import { REACH_LABELS, reachWishes } from '../../../providers/reach/wishes.ts'
import { Collector } from '../../../runtime/immutable-map.ts'
import { inTurns } from '../../../runtime/steps.ts'
import { listed } from '../../../runtime/words.ts'
import { explained, type Finding } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { finding } from './codes.ts'

/** What is wrong with services as every node sees them: two primaries, and wishes that cannot be met. */
export function serviceSource(
  catalog: ServiceCatalog & MappedCatalog & Pick<Catalog, 'onChange'>,
): FindingSource {
  const concerned = new Collector((copies: readonly CatalogInstance[], name) =>
    copies.some((copy) => claims(copy) || asks(copy) || hasWishTags(copy.service))
      ? [name.toLowerCase()]
      : [],
  )
  return {
    isShared: true,
    async find() {
      const keys = new Set(await inTurns(concerned.from(catalog.byService())))
      return [...keys].flatMap((key) => {
        const copies = copiesOf(catalog, key)
        return [...twoPrimaries(copies), ...portsDiffer(copies), ...copies.flatMap(wrongTags)]
      })
    },
    onChange: (listener) => catalog.onChange({ kind: 'all' }, listener),
  }
}

function twoPrimaries(copies: readonly CatalogInstance[]): readonly Finding[] {
  const living = livingClaims(copies)
  const service = living[1]?.service.name
  const isWatched = (copy: CatalogInstance) =>
    asks(copy) || wishOf(copy.service, 'constellation.role') !== undefined
  if (service === undefined || !copies.some(isWatched)) return []
  const places = living.map(({ node, service }) => `"${service.id}" on ${node.record.name}`)
  const texts = explained(`"${service}" has ${living.length} primaries`, listed(places))
  return [finding('two-primaries', { node: null, service, subject: service, ...texts })]
}

function portsDiffer(copies: readonly CatalogInstance[]): readonly Finding[] {
  const asking = copies.filter(asks)
  const ports = [...new Set(asking.flatMap(({ service }) => reachWishes(service).anyPort ?? []))].sort(
    (a, b) => a - b,
  )
  const service = asking[0]?.service.name
  if (service === undefined || ports.length < 2) return []
  const texts = explained(
    `the copies of "${service}" differ in constellation.any.port`,
    `they name ${listed(ports.map(String))}, and the lowest counts`,
  )
  const remedy = 'Give all copies the same port.'
  return [finding('reach-wish-wrong', { node: null, service, subject: service, remedy, ...texts })]
}

function hasWishTags({ tags }: CatalogInstance['service']): boolean {
  return tags.some((tag) => /^\s*constellation\.(any|reach|tunnel)/i.test(tag))
}

/** The Docker source reports wrong labels itself. */
function wrongTags({ node, service }: CatalogInstance): readonly Finding[] {
  if (!hasWishTags(service)) return []
  const tags = { tags: service.tags }
  const unknown = [...wishesOf(tags).keys()].filter((key) => {
    const [, name] = /^constellation\.((?:any|reach|tunnel).*)$/.exec(key) ?? []
    return name !== undefined && !Object.hasOwn(REACH_LABELS, name)
  })
  const bare = service.tags.filter((tag) => /^constellation\.(any|tunnel)$/i.test(tag))
  const mistakes = [
    ...reachWishes(tags).mistakes,
    ...unknown.map((key) => `"${key}" is unknown`),
    ...bare.map((tag) => `${tag} needs a value, as in ${tag}=true`),
  ]
  if (mistakes.length === 0) return []
  const { name } = node.record
  const texts = explained(`a tag of "${service.id}" on ${name} is wrong`, mistakes.join('; '))
  return [finding('reach-wish-wrong', { node: name, service: service.name, subject: service.id, ...texts })]
}

/** The names of services for which this node does not listen. */
export function nameSource(
  node: string,
  { names }: Pick<AnyProxy, 'names'>,
  listeners: Pick<LocalListeners, 'problems'>,
): FindingSource {
  return {
    find() {
      const codes = listenCodes(listeners)
      const found = new Map<string, Finding>()
      for (const name of names.all.values()) {
        const { service } = name.wish
        const problem = name.lostAt === null && !found.has(service) ? listenProblem(name, codes) : null
        // The finding about the missing route covers all addresses.
        if (problem === null || codes.get(`${name.address}:${name.port}`) === 'EADDRNOTAVAIL') continue
        const texts = explained(`${node} cannot listen for "${service}"`, problem.seen)
        found.set(
          service,
          finding('any-not-listening', { node, service, subject: service, remedy: problem.remedy, ...texts }),
        )
      }
      const crowded = [...names.crowded].map((service) => {
        const texts = explained(
          `"${service}" lacks names below any on ${node}`,
          `a service gets names for ${TAGS_MAX} tags besides primary, and a node has ${NAMES_MAX} names at most`,
        )
        return finding('any-too-many-names', { node, service, subject: service, ...texts })
      })
      return [...found.values(), ...crowded]
    },
  }
}

/** The error codes of the local addresses (`ip:port`) at which the agent cannot listen. */
export function listenCodes(listeners: Pick<LocalListeners, 'problems'>): ReadonlyMap<string, string> {
  return new Map(listeners.problems().map(({ address, code }) => [address, code]))
}

/** Why the agent does not listen for a name, and what to do; null if it does. */
export function listenProblem(
  { address, port, wish }: AnyName,
  codes: ReadonlyMap<string, string>,
): Pick<Finding, 'seen' | 'remedy'> | null {
  if (address === null)
    return {
      seen: 'all addresses are in use or were used within a day',
      remedy: 'Stop giving services new names or tags all the time; unused addresses come free after a day.',
    }
  const code = codes.get(`${address}:${port}`)
  if (code === undefined) return null
  if (code === 'EADDRNOTAVAIL')
    return {
      seen: `this host lacks the address ${address}`,
      remedy: 'Run `constellation doctor`, which says how to add the route.',
    }
  if (code !== 'EADDRINUSE')
    return {
      seen: `${address}:${port} (${code})`,
      remedy: 'Look at the limit of open files of the agent, and at what else restricts it.',
    }
  const other =
    wish.port === null
      ? 'set another `providers.reach.port`'
      : 'give the service another `constellation.any.port`'
  return {
    seen: `another program listens on port ${port}, probably at all addresses`,
    remedy: `Find it with \`ss -ltnp 'sport = :${port}'\` and bind it to the host's own address, or ${other}.`,
  }
}
