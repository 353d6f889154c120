import type { Catalog, CatalogInstance, CatalogNode } from '../../../discovery/catalog/types.ts'
import { hasTag } from '../../../discovery/dns/instances.ts'
import type { QueryNames } from '../../../discovery/dns/query-names.ts'
import { parseGoDuration } from '../../../runtime/duration.ts'
import { shuffle } from '../../../runtime/shuffle.ts'
import type { Host } from '../../contract/host.ts'
import { ConsulCatalog } from '../../http/consul/consul-service.ts'
import { nodeMeta } from '../../http/consul/json.ts'
import { instancesOf } from '../../http/reads/catalog-lookups.ts'
import { sortedNear } from '../../http/reads/near.ts'
import type { Caller } from '../../security/access/caller.ts'
import { visibleCatalog } from '../../security/access/visible-catalog.ts'
import { OwnQueryCopy } from './own-copy.ts'
import type { PreparedQuery, ServiceQuery } from './query.ts'
import { StoredTokens } from './stored-tokens.ts'
import { QueryWriter } from './writer.ts'

/** RFC 2181 §8 */
const TTL_SECONDS_MAX = 2 ** 31 - 1

/** What the queries need of the agent. */
export interface QueryCollaborators
  extends Pick<Host, 'client' | 'log' | 'secrets' | 'access' | 'membership'> {
  readonly catalog: Catalog
  readonly readiness: Pick<Host['readiness'], 'caughtUpIndex' | 'complete' | 'whenComplete'>
  readonly clock: Pick<Host['clock'], 'now'>
}

/** Who runs a query. */
interface Asker {
  readonly caller: Caller
  /** The node at the address that asks, for `_ip`. */
  readonly source: () => CatalogNode | undefined
  /** Hears that an instance was left out for lack of a right. */
  readonly onHidden?: () => void
}

/** The prepared queries on this node: its copy of them, how they are changed, and how they run. */
export class Queries implements QueryNames {
  readonly prefix: string
  readonly with: QueryCollaborators
  readonly copy: OwnQueryCopy
  readonly tokens: StoredTokens
  readonly writer: QueryWriter
  readonly #catalog: Catalog

  constructor(
    options: { readonly prefix: string; readonly file: string },
    collaborators: QueryCollaborators,
  ) {
    const { client, secrets, catalog, membership, clock } = collaborators
    this.prefix = options.prefix
    this.with = collaborators
    this.copy = new OwnQueryCopy(options, collaborators)
    this.tokens = new StoredTokens(secrets)
    this.writer = new QueryWriter(options.prefix, {
      client,
      copy: this.copy,
      tokens: this.tokens,
      now: clock.now,
    })
    this.#catalog = new ConsulCatalog(catalog, membership)
  }

  /** Whether a query that this node does not have does not exist. */
  get isKnown(): boolean {
    return this.copy.isKnown || this.with.readiness.caughtUpIndex !== null
  }

  /**
   * The instances that a query finds: in random order, or the nearest first. As in Consul it reads with its stored token if it has
   * one, else as the caller. Null if that stored token is not valid.
   */
  run(query: PreparedQuery, { caller, source, onHidden }: Asker): readonly CatalogInstance[] | null {
    const { access, membership } = this.with
    const reader = query.tokenHash === '' ? caller : access.withSecretHash(query.tokenHash)
    if (query.tokenHash !== '' && reader.kind === 'unknown') return null
    const found = matchingInstances(visibleCatalog(this.#catalog, reader, onHidden), query.Service)
    const context = { catalog: this.#catalog, membership }
    return sortedNear(context, shuffle(found, Math.random), query.Service.Near, source)
  }

  find(name: string, source: () => CatalogNode | undefined): ReturnType<QueryNames['find']> {
    const query = this.copy.table.resolve(name)
    if (query === undefined)
      return this.isKnown ? undefined : { failure: 'this node has not read the prepared queries yet' }
    if (query === 'template') return { failure: 'a template is asked for by a name, not by its id' }
    const instances = this.run(query, { caller: this.with.access.forPurpose('dns'), source })
    if (instances === null) return { failure: 'the token that this query stores is not valid' }
    const { Service, DNS } = query
    const ttl = DNS.TTL === '' ? null : Math.min(Math.floor(parseGoDuration(DNS.TTL) / 1000), TTL_SECONDS_MAX)
    return { instances, service: Service.Service.toLowerCase(), ttl, isForSource: Service.Near === '_ip' }
  }

  isAbove(name: string): boolean {
    return this.copy.table.isAbove(name)
  }
}

/** The healthy instances that a query asks for, sorted by node and id. */
function matchingInstances(catalog: Catalog, query: ServiceQuery): readonly CatalogInstance[] {
  const tags = (query.Tags ?? []).map((tag) => tag.toLowerCase())
  return instancesOf(catalog, query.Service).filter(
    (instance) =>
      isHealthy(instance, query) &&
      // No proxy of a service mesh can be registered.
      (!query.Connect || instance.service.connectNative === true) &&
      (query.NodeMeta === null || hasAll(nodeMeta(instance.node.record), query.NodeMeta)) &&
      (query.ServiceMeta === null || hasAll(instance.service.meta, query.ServiceMeta)) &&
      tags.every((tag) => (tag.startsWith('!') ? !hasTag(instance, tag.slice(1)) : hasTag(instance, tag))),
  )
}

function isHealthy({ checks }: CatalogInstance, { OnlyPassing, IgnoreCheckIDs }: ServiceQuery): boolean {
  return checks.every(
    ({ id, status }) =>
      status === 'passing' || (status === 'warning' && !OnlyPassing) || IgnoreCheckIDs?.includes(id),
  )
}

function hasAll(meta: Readonly<Record<string, string>>, wanted: Readonly<Record<string, string>>): boolean {
  return Object.entries(wanted).every(([key, value]) => meta[key] === value)
}
