/* Keeps the requests of a guarded router from the wider routers, for whatever reason Traefik drops it (ADR 72). */

import { Collector } from '../../../runtime/immutable-map.ts'
import { atOnce } from '../../../runtime/steps.ts'
import type { Contribution } from '../instance/contribution.ts'
import { faultsOf } from '../instance/faults.ts'
import { type DocumentPart, perPart } from '../parts/part.ts'
import { type JsonObject, objectAt, textsOf } from '../syntax/json.ts'
import { NEWEST_RELEASE } from '../syntax/schema.ts'
import { type Bypass, Bypasses, type Guard } from './bypasses.ts'
import { hasTlsOptions, SectionObjects } from './guarded-routers.ts'
import { type RankedRouter, Ranking } from './ranking.ts'
import { type DocumentRouter, originName, ROUTERS } from './routers.ts'
import { CLOSED, type LoginFacts } from './steps.ts'

/** A guarded router that does not get its requests, which are closed instead. */
export interface DroppedRouter extends Pick<DocumentRouter, 'section' | 'name' | 'value' | 'from'>, Bypass {
  readonly fault: string
}

/** The routers that need a closed copy even if no wider router of the document is in sight. */
export interface Doubts {
  /** Only Traefik knows whether it can build their middlewares or services. */
  readonly uncertain: ReadonlySet<string>
  /** Traefik disables them for their rules or fields, and would disable a plain copy too. */
  readonly refused: ReadonlySet<string>
  /** By the name of a refused router, what its closed copy has instead of its own rule and fields. */
  readonly standIns: ReadonlyMap<string, JsonObject>
}

/** The objects of the answer to a poll that replace those of the document, as in `Protection.objects`. */
type Added = Readonly<Record<'routers' | 'tcp.routers', JsonObject>>

const NO_DOUBTS: Doubts = { uncertain: new Set(), refused: new Set(), standIns: new Map() }
const GUARDED_SECTIONS = new Collector(perPart(guardedSectionsIn))
const LEFT_OUT = new Collector(
  perPart(({ contributions }) =>
    contributions.flatMap((from) => (from.leftOut ?? []).map((router) => ({ ...router, from }))),
  ),
)

/**
 * Adds a closed copy just below each guarded router that has a wider one. It receives the requests if Traefik disables the router, also for a
 * reason that the agent cannot see, such as a plugin that has not loaded. Where a copy would be dropped too, `bypasses.ts` closes the wider router.
 * @param added is changed
 */
export function addFallbacks(facts: LoginFacts, doubts: Doubts, added: Added): readonly DroppedRouter[] {
  const guarded = new Set(atOnce(GUARDED_SECTIONS.from(facts.document.parts)))
  return (['http', 'tcp'] as const).flatMap((section) => {
    const changed = added[section === 'http' ? 'routers' : 'tcp.routers']
    const own = section === 'http' ? doubts : NO_DOUBTS
    if (!guarded.has(section) && Object.keys(changed).length + own.uncertain.size + own.standIns.size === 0)
      return []
    const ranking = new Ranking(section, facts.document.objects, changed, own.refused)
    return closeSection(ranking, facts, own, added)
  })
}

function closeSection(ranking: Ranking, facts: LoginFacts, doubts: Doubts, added: Added): DroppedRouter[] {
  const { section } = ranking
  const { parts, objects: served } = facts.document
  const routers = ranking.all()
  const objects = new SectionObjects(section, served, added, routers)
  const origins = new Map(
    atOnce(ROUTERS.from(parts)).flatMap((each) =>
      each.section === section ? [[each.origin.name, each.from]] : [],
    ),
  )
  const originOf = (name: string): Contribution | undefined => origins.get(originName(name))
  const bypasses = new Bypasses({ ranking, objects, originOf, entryPoints: facts.entryPoints })
  const guards = routers.flatMap((router): Guard | [] => {
    const from = originOf(router.name)
    if (from === undefined || !objects.isGuarded(router)) return []
    // The ranking takes a refused rule for one that matches everything, but its hosts still tell which routers are near.
    return {
      router: ranking.rank(router.name, router.value),
      from,
      absence: section === 'tcp' ? refusalOf(router) : undefined,
    }
  })
  for (const { name, value, from, why, isSettled, ...rest } of atOnce(LEFT_OUT.from(parts))) {
    const router = ranking.rank(name, value)
    // Another copy may have the right labels.
    if (rest.section === section && !origins.has(name) && (isSettled || objects.isGuarded(router)))
      guards.push({ router, from, absence: `is left out: ${why}`, isSettledInContainer: isSettled })
  }
  const wanted = new Set([...doubts.uncertain, ...doubts.standIns.keys()])
  const dropped = guards.flatMap((guard): DroppedRouter | [] => {
    const { router, from, absence } = guard
    const { name, value } = router
    const wider = widerThan(router, ranking, objects).filter((other) => !doubts.refused.has(other.name))
    // The connections of a disabled TCP router may also go to an HTTP router.
    if (absence === undefined && !doubts.refused.has(name) && (wider.length > 0 || section === 'tcp'))
      wanted.add(name)
    const bypass = bypasses.find(guard, wider)
    const fault = bypass?.fault ?? (wider.length > 0 && absence === undefined ? objects.faultOf(value) : null)
    return fault === null ? [] : { section, name, value, from, fault, entryPoint: bypass?.entryPoint }
  })
  const closing = section === 'http' ? closingHttp : closingTcp
  const copied = routers.filter(
    ({ name, priority }) => wanted.has(name) && Number.isSafeInteger(priority - routers.length * 3),
  )
  for (const router of copied.sort((a, b) => b.priority - a.priority))
    ranking.addBelow(
      router,
      `${router.name}.closed`,
      closing(doubts.standIns.get(router.name) ?? router.value),
    )
  bypasses.close(closing)
  return dropped
}

/** Returns the routers that would get requests of a guarded router in its absence, and lack some of its protection. */
function widerThan(router: RankedRouter, ranking: Ranking, objects: SectionObjects): readonly RankedRouter[] {
  const guards = objects.guardsOf(router.value)
  // The priority of a child counts only among its siblings.
  const isChild = router.value.parentRefs !== undefined
  return ranking.overlapping(router.scope).filter((other) => {
    const isLower = other.priority < router.priority || (isChild && other.value.parentRefs === undefined)
    if (!isLower || String(other.value.service) === 'noop@internal') return false
    const theirs = objects.guardsOf(other.value)
    return guards.length === 0 ? !hasTlsOptions(other.value) : guards.some((name) => !theirs.includes(name))
  })
}

function refusalOf({ name, value }: RankedRouter): string | undefined {
  const faults = faultsOf({ key: '', section: 'tcp', kind: 'routers', name, value }, NEWEST_RELEASE)
  const fault = faults.find(({ code }) => code === 'refused')
  return fault && `has a mistake, since its rule ${fault.message}`
}

function closingHttp(router: JsonObject, kept: readonly string[] = []): JsonObject {
  return { ...router, middlewares: [...kept, CLOSED], service: 'noop@internal' }
}

/** The TCP service with the name `CLOSED` has no server. */
function closingTcp({ middlewares: _, ...router }: JsonObject): JsonObject {
  return { ...router, service: CLOSED }
}

/** Lets a document without guards skip the ranking of its routers. */
function guardedSectionsIn({ contributions }: DocumentPart): readonly string[] {
  const sections = contributions.flatMap(({ declared, leftOut = [] }) => [
    ...declared.filter(
      ({ value }) => textsOf(value.middlewares).length > 0 || objectAt(value, 'tls').options,
    ),
    ...leftOut,
  ])
  return [...new Set(sections.map(({ section }) => section))]
}
