/*
 * Puts the definition of a guard that was last deployed in the place of any other that a container of the same project has
 * (docs/internals/adr/0090-a-guard-belongs-to-its-route.md). Otherwise a rollback would bring back a leaked password.
 */

import { Collector } from '../../../runtime/immutable-map.ts'
import { atOnce } from '../../../runtime/steps.ts'
import { nameOn } from '../document/host-objects.ts'
import { PROJECT, projectByHost } from '../document/merge.ts'
import { type Contribution, contributionOf } from '../instance/contribution.ts'
import { faultsOf } from '../instance/faults.ts'
import { perPart } from '../parts/part.ts'
import { isGuard } from '../syntax/guards.ts'
import { type JsonObject, newObject, objectAt, sameJson } from '../syntax/json.ts'
import type { Labels } from '../syntax/labels.ts'
import { NEWEST_RELEASE } from '../syntax/schema.ts'
import { NAMED_ORIGIN } from '../targets/targets.ts'
import type { TraefikDocument } from '../view/served.ts'
import { type Call, callOf, callsInLabels } from './calls.ts'
import type { CallFacts } from './copies.ts'
import { definitionDigest } from './definition-digest.ts'
import { type GuardDefinition, type GuardLabels, isLabelOf, type WrittenGuard } from './guard-definition.ts'
import type { KeptGuards } from './kept-guards.ts'
import { DEFINITIONS } from './users.ts'

/** A middleware of one container's labels, as it is in force. */
export interface DefinitionInForce {
  readonly name: string
  readonly value: JsonObject
  readonly from: Contribution
  /** Present if the container's labels are outdated. */
  readonly kept?: Replacement
}

/** What the definition in force changes about an outdated one, besides its value. */
export interface Replacement {
  /** The guards that the chain must have besides its own members. */
  readonly members?: readonly string[]
  /** Why its routes are closed, as the rest of a sentence about the middleware. */
  readonly fault?: string
}

/** What a node knows about the definitions that are in force. */
interface KeptFacts {
  readonly kept?: ReadonlyMap<string, KeptGuards> | undefined
  readonly guardLabels?: GuardLabels | undefined
}

interface DocumentFacts extends KeptFacts, Pick<CallFacts, 'options'> {
  readonly document: Pick<TraefikDocument, 'parts' | 'objects'>
}

interface Outdated {
  readonly project: string
  readonly inForce: GuardDefinition
  readonly written: WrittenGuard | undefined
}

/** The TCP middleware with the name `CLOSED`. No connection comes from the broadcast address. */
export const CLOSING_TCP: JsonObject = { ipAllowList: { sourceRange: ['255.255.255.255/32'] } }

const HANDED_OVER = 'is that of another project'
/** Each change of the catalog compares all containers, whose labels never change. */
const DIGESTS = new WeakMap<Labels, Map<string, string>>()
const LABELS = new WeakMap<object, Labels>()
const TCP_DEFINITIONS = new Collector(
  perPart(({ contributions }) =>
    contributions.flatMap((from) =>
      from.declared.flatMap((object) =>
        object.key.startsWith('tcp.middlewares.') ? { ...object, from } : [],
      ),
    ),
  ),
)

/** Returns the HTTP middlewares that labels define, once for each instance. */
export function definitionsInForce(facts: DocumentFacts): readonly DefinitionInForce[] {
  const declared = atOnce(DEFINITIONS.from(facts.document.parts))
  const all = declared.map((each) => {
    const outdated = outdatedIn(each.from.labels, `http.middlewares.${each.name}`, nodeOf(each.from), facts)
    return outdated === null ? each : replacementOf(each, outdated, declared, facts)
  })
  // The routers of a project whose labels differ by host name the definition of their host, which must therefore stay closed.
  const yields = ({ name, from, kept }: DefinitionInForce): boolean =>
    kept?.fault === HANDED_OVER &&
    projectByHost(from) === undefined &&
    all.some((other: DefinitionInForce) => other.name === name && other.kept?.fault !== HANDED_OVER)
  return all.filter((each) => !yields(each))
}

/** Returns the TCP middlewares that replace outdated ones of the document, by name. */
export function keptTcpMiddlewares(facts: DocumentFacts): JsonObject {
  const replaced = newObject()
  const served = facts.document.objects.get('tcp.middlewares')
  for (const { key, name, value, from } of atOnce(TCP_DEFINITIONS.from(facts.document.parts))) {
    const outdated = outdatedIn(from.labels, key, nodeOf(from), facts)
    if (outdated === null) continue
    const inForce = (outdated.written && writtenValue(from, key, outdated.written, facts)) ?? CLOSING_TCP
    for (const each of [name, nameOn(name, [nodeOf(from)])])
      if (sameJson(served?.get(each)?.value ?? '', value)) replaced[each] = inForce
  }
  return replaced
}

/** Returns the calls of the definitions that replace outdated ones in the labels of a container. */
export function keptCalls(
  labels: Readonly<Record<string, string>>,
  node: string,
  facts: KeptFacts,
): readonly Call[] {
  if (!facts.kept?.size) return []
  const all = LABELS.getOrInsertComputed(labels, () => new Map(Object.entries(labels)))
  return (facts.kept.get(projectOf(all) ?? '')?.definitions ?? [])
    .filter(({ key }) => all.keys().some((label) => isLabelOf(key, label)))
    .flatMap(({ key }) => outdatedIn(all, key, node, facts)?.written?.labels ?? [])
    .flatMap((later) => callsInLabels({ ...labels, ...Object.fromEntries(later) }))
}

function replacementOf(
  { name, value, from }: DefinitionInForce,
  { project, inForce, written }: Outdated,
  declared: readonly DefinitionInForce[],
  facts: DocumentFacts,
): DefinitionInForce {
  // A value that is a guard keeps the middleware apart from those of other projects.
  const closed = (fault: string) => ({ name, from, value: CLOSING_TCP, kept: { fault } })
  const { key, members, isBorrowed } = inForce
  if (isBorrowed) return closed(HANDED_OVER)
  if (members !== undefined) {
    // Another project's middleware must not stand in for a member that this version lacks.
    const lacking = members.find((member) => {
      const own = inForceOf(project, `http.middlewares.${member}`, facts)
      const isDeclared = declared.some(
        (each) => each.name === member && projectOf(each.from.labels) === project,
      )
      return own !== undefined && !own.isBorrowed && !isDeclared
    })
    if (lacking !== undefined) return closed(`contains "${lacking}", which the version that runs lacks`)
    // The harmless members of an earlier chain may be what that version needs, and those of the later one may not exist.
    const chain = value.chain ? value : { chain: { middlewares: [...members] } }
    return { name, from, value: chain, kept: { members } }
  }
  if (written === undefined) return closed('is in files that this host cannot read')
  const replaced = writtenValue(from, key, written, facts)
  if (replaced === null) return closed('has a mistake')
  return { name, from, value: withOwnCall(replaced, project, written), kept: {} }
}

/** Returns null if a container has the definition that is in force, or if none is. */
function outdatedIn(labels: Labels, key: string, node: string, facts: KeptFacts): Outdated | null {
  const project = projectOf(labels)
  const inForce = project === undefined ? undefined : inForceOf(project, key, facts)
  if (project === undefined || inForce === undefined) return null
  const digests = DIGESTS.getOrInsert(labels, new Map())
  const digest = digests.getOrInsertComputed(key, () => definitionDigest(project, key, labels))
  if (inForce.digests.includes(digest)) return null
  const written = facts.guardLabels?.(project, inForce, node)
  const isCurrent = written?.labels.some((each) => definitionDigest(project, key, each) === digest)
  return isCurrent ? null : { project, inForce, written }
}

function inForceOf(project: string, key: string, { kept }: KeptFacts): GuardDefinition | undefined {
  return kept?.get(project)?.definitions?.find((each) => each.key === key)
}

/** Reads the later labels as if the container had them, so that they pass the same checks. Null if they define no guard that works. */
function writtenValue(
  { instance, labels, gone }: Contribution,
  key: string,
  written: WrittenGuard,
  { options }: DocumentFacts,
): JsonObject | null {
  const others = [...labels].filter(([label]) => !isLabelOf(key, label))
  const definitions = written.labels.flatMap((later) => {
    const service = { ...instance.service, tags: [], labels: Object.fromEntries([...others, ...later]) }
    const { declared } = contributionOf({ ...instance, service }, { entryPoints: [], ...options }, gone)
    return declared.filter((each) => each.key === key && isGuard(each.value))
  })
  return definitions.find((each) => faultsOf(each, NEWEST_RELEASE).length === 0)?.value ?? null
}

/** The version that runs may lack the login that the later files call, and a container of another project must not answer instead. */
function withOwnCall(value: JsonObject, project: string, { containerNames }: WrittenGuard): JsonObject {
  const [auth, call] = [objectAt(value, 'forwardAuth'), callOf(value, project)]
  const address = String(auth.address)
  // A certificate is checked against the name, so such a call is left to Traefik.
  const isVerified = /^https:/i.test(address) && objectAt(auth, 'tls').insecureSkipVerify !== true
  if (call === null || call.isExact || isVerified || !containerNames.has(call.name)) return value
  const place = `${call.name}.${project}.project:${call.port}`
  return { forwardAuth: { ...auth, address: address.replace(NAMED_ORIGIN, (_, start) => start + place) } }
}

function projectOf(labels: Labels): string | undefined {
  return labels.get(`${PROJECT}.part-of`) ?? labels.get(PROJECT)
}

function nodeOf({ instance }: Contribution): string {
  return instance.node.record.name
}
