import { atOnce } from '../../../runtime/steps.ts'
import { RETRIES } from '../document/retries.ts'
import { type JsonObject, newObject, objectAt, textsOf } from '../syntax/json.ts'
import { addFallbacks, type DroppedRouter } from './fallbacks.ts'
import { CLOSING_TCP, keptTcpMiddlewares } from './kept-definitions.ts'
import type { ProjectRouter } from './kept-guards.ts'
import { isSameStep, type KeptPiece, keptPieces } from './kept-steps.ts'
import { Middlewares } from './middlewares.ts'
import { closeRefused, type RefusedRouter } from './refused.ts'
import { CLOSED, CLOSING, type LoginFacts, type MiddlewareStep, mayGuard } from './steps.ts'
import { callerOf, type MiddlewareUser, USERS } from './users.ts'

/** What a poller receives in addition to a document, so that its logins work and never fail open. */
export interface Protection {
  /** Objects by kind and name, as in `Additions.routes`, which replace those of the document. No kind is empty. */
  readonly objects: Readonly<Record<string, JsonObject>>
  /** Without those whose middlewares need nothing. */
  readonly users: readonly (MiddlewareUser & { readonly steps: readonly MiddlewareStep[] })[]
  /** The steps of all users, and of the logins that nothing uses yet. */
  readonly steps: ReadonlySet<MiddlewareStep>
  /** The routers that Traefik disables, and whose requests are closed instead. */
  readonly refused: readonly RefusedRouter[]
  /** The other guarded routers that do not get their requests, which are closed too. */
  readonly dropped: readonly DroppedRouter[]
  /** As `Middlewares.inUse`. */
  readonly inUse: ReadonlyMap<string, string>
}

/** What a request passes. `names` replaces the list of middlewares, unless it is null. */
interface Way {
  readonly steps: readonly MiddlewareStep[]
  readonly names: readonly string[] | null
}

/**
 * Leads calls to their containers, adds the middlewares of the cluster and the guards that routes have had, and closes the routers whose middlewares or rules do not work. Traefik
 * would disable such a router, and a wider one would then serve its paths to everybody.
 */
export function protect(facts: LoginFacts): Protection {
  const { parts } = facts.document
  const middlewares = new Middlewares(facts)
  const objects = {
    ...middlewares.added,
    routers: newObject(),
    'tcp.routers': newObject(),
    'tcp.middlewares': keptTcpMiddlewares(facts),
    'tcp.services': newObject(),
  }
  const uncertain = new Set<string>()
  const ways = new Map<string, Way | null>()
  const users: Protection['users'][number][] = []
  const { http: pieces = [], tcp = [] } = Object.groupBy(
    keptPieces(facts, middlewares),
    ({ router }) => router.section,
  )
  for (const { router, name, value, added } of tcp) {
    const names = [...textsOf(value.middlewares), ...added.map((step) => String(step.name))]
    objects['tcp.routers'][name] = { ...value, middlewares: [...new Set(names)] }
    if (names.includes(CLOSED)) objects['tcp.middlewares'][CLOSED] = CLOSING_TCP
    users.push({ ...plainUser(router), steps: added })
  }
  for (const { name, value } of pieces) objects.routers[name] = value
  for (const [user, kept] of withPieces(atOnce(USERS.from(parts)), pieces)) {
    const { kind, name, value, lacksService, likeness } = user
    const way = kept
      ? wayOf(user, middlewares, kept)
      : ways.getOrInsertComputed(likeness, () => wayOf(user, middlewares))
    if (kind === 'routers' && (lacksService || way?.steps.some(({ isUncertain }) => isUncertain)))
      uncertain.add(name)
    if (way === null) continue
    users.push({ ...user, steps: way.steps })
    const { middlewares: _, ...rest } = value
    if (way.names !== null)
      objects[kind][name] = way.names.length === 0 ? rest : { ...rest, middlewares: way.names }
  }
  const steps = new Set([...users.flatMap((user) => user.steps), ...middlewares.unasked()])
  const { closed: refused, standIns, neighbours } = closeRefused(parts, middlewares)
  const doubts = { uncertain, standIns, refused: new Set(refused.map(({ name }) => name)) }
  const dropped = addFallbacks(facts, doubts, objects)
  for (const name of Object.keys(neighbours))
    objects.routers[name] = { ...objectAt(objects.routers[name] ?? neighbours[name]), middlewares: [CLOSED] }
  const closes = (routers: JsonObject, field: string): boolean =>
    Object.values(routers).some((router) => textsOf(objectAt(router)[field]).includes(CLOSED))
  if (closes(objects.routers, 'middlewares') || steps.values().some(({ name }) => name === CLOSED))
    objects.middlewares[CLOSED] = CLOSING
  if (closes(objects['tcp.routers'], 'service'))
    objects['tcp.services'][CLOSED] = { loadBalancer: { servers: [] } }
  const filled = Object.entries(objects).filter(([, each]) => Object.keys(each).length > 0)
  return { objects: Object.fromEntries(filled), users, steps, refused, dropped, inUse: middlewares.inUse }
}

/** Puts the pieces of a router in its place, each with the guards that it gets. */
function withPieces(
  users: readonly MiddlewareUser[],
  pieces: readonly KeptPiece[],
): readonly (readonly [MiddlewareUser, kept?: readonly MiddlewareStep[]])[] {
  const names = new Set(pieces.map(({ router }) => router.name))
  const replaced = new Map(
    users.flatMap((user) => (user.kind === 'routers' && names.has(user.name) ? [[user.name, user]] : [])),
  )
  return [
    ...users.flatMap((user) => (replaced.get(user.name) === user ? [] : [[user] as const])),
    ...pieces.map(
      ({ router, name, value, added }) =>
        [{ ...(replaced.get(router.name) ?? plainUser(router)), name, value }, added] as const,
    ),
  ]
}

function plainUser({ name, value, from }: ProjectRouter): MiddlewareUser {
  return { kind: 'routers', name, value, from, ofOtherVersions: [], lacksService: false, likeness: '' }
}

/** Returns null if the middlewares of a user work as the document has them, and call nothing. */
function wayOf(
  { value, from, ofOtherVersions }: MiddlewareUser,
  middlewares: Middlewares,
  kept: readonly MiddlewareStep[] = [],
): Way | null {
  const stepsOf = (names: readonly string[]) => names.flatMap((each) => middlewares.of(each, callerOf(from)))
  const written = textsOf(value.middlewares)
  const own = stepsOf(written)
  const ofOthers = stepsOf(ofOtherVersions).filter((step) => mayGuard(step) && !own.includes(step))
  const added = [...ofOthers, ...kept.filter((step) => !ofOthers.some((each) => isSameStep(each, step)))]
  const steps = own.toSpliced(own.at(-1)?.name === RETRIES ? -1 : own.length, 0, ...added)
  const names = steps.flatMap((step) => step.name ?? [])
  if (names.join() !== written.join()) return { steps, names }
  return steps.some(({ call, unresolved, isUncertain }) => call ?? unresolved ?? isUncertain)
    ? { steps, names: null }
    : null
}
