import { isLike } from '../../../consensus/records/json.ts'
import { isObject } from '../../../runtime/json.ts'

/** Every node holds all queries in memory and in a file. */
export const QUERIES_MAX = 5_000
export const QUERY_BYTES_MAX = 8 * 1024
/** No name in DNS is longer. */
export const NAME_CHARS_MAX = 255

type Meta = Readonly<Record<string, string>>

/** Which instances a query finds. The fields are Consul's; null is a list or map that was not given. */
export interface ServiceQuery {
  readonly Service: string
  /** Only stored: there is no other datacenter. */
  readonly Failover: {
    readonly NearestN: number
    readonly Datacenters: readonly string[] | null
    readonly Targets: readonly { readonly Peer: string; readonly Datacenter: string }[] | null
  }
  readonly OnlyPassing: boolean
  readonly IgnoreCheckIDs: readonly string[] | null
  readonly Near: string
  readonly Tags: readonly string[] | null
  readonly NodeMeta: Meta | null
  readonly ServiceMeta: Meta | null
  readonly Connect: boolean
}

/** A query as it is stored. */
export interface Definition {
  readonly Name: string
  readonly Session: string
  /** `hashSecret` of the token with whose rights it runs; "" for those of its caller. */
  readonly tokenHash: string
  /** `Type` is "" unless it is a template. */
  readonly Template: { readonly Type: string; readonly Regexp: string; readonly RemoveEmptyTags: boolean }
  readonly Service: ServiceQuery
  readonly DNS: { readonly TTL: string }
}

/** A definition with what its key says. */
export interface PreparedQuery extends Definition {
  readonly ID: string
  readonly CreateIndex: number
  readonly ModifyIndex: number
}

const EXAMPLE = {
  Name: '',
  Session: '',
  tokenHash: '',
  Template: { Type: '', Regexp: '', RemoveEmptyTags: false },
  Service: { Service: '', Failover: { NearestN: 0 }, OnlyPassing: false, Near: '', Connect: false },
  DNS: { TTL: '' },
}

/** Whether a stored value has the form of a definition. Release 0.1.0 lets anybody write its key. */
export function isDefinition(value: unknown): value is Definition {
  if (!isLike(EXAMPLE, value)) return false
  const { Failover, IgnoreCheckIDs, Tags, NodeMeta, ServiceMeta } = (value as Definition).Service
  const isTexts = (list: unknown): boolean => list === null || isLike([''], list)
  return (
    [Failover.Datacenters, IgnoreCheckIDs, Tags].every(isTexts) &&
    [NodeMeta, ServiceMeta].every((map) => map === null || (isObject(map) && isTexts(Object.values(map)))) &&
    (Failover.Targets === null || isLike([{ Peer: '', Datacenter: '' }], Failover.Targets))
  )
}

export function isTemplate({ Template }: Definition): boolean {
  return Template.Type !== ''
}

/** Whether it is found by a name, so that `query` rules apply to it. The empty name of a template matches all. */
export function isNamed(query: Definition): boolean {
  return query.Name !== '' || isTemplate(query)
}
