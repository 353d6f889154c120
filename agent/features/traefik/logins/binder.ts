import { randomUUID } from 'node:crypto'
import type { RecordMap } from '../../../../consensus/records/record-map.ts'
import { NameLookup, type NameResolver } from '../../../../discovery/health/probes/name-lookup.ts'
import {
  type Bindings,
  bindingKey,
  type Call,
  isDigestKey,
  rivalsIn,
} from '../../../../providers/traefik/logins/calls.ts'
import type { MiddlewareStep } from '../../../../providers/traefik/logins/steps.ts'
import { LEVEL, levelOf } from '../../../cluster/levels/table.ts'
import type { Host } from '../../../contract/host.ts'
import { OWNERS_REPORT } from './stored.ts'

const BINDINGS_MAX = 4096
/** A guard works without its record and a call does not, so the rest is kept for calls. */
const WITH_GUARDS_MAX = 3072
const ANSWER_MS = 2000
const LOOKUP_MS = 1000
const LOOKUP_AGAIN_MS = 60_000
/** The pauses between two searches for a name grow with the time for which it has been missing. */
const SEARCH_PAUSE_MS = { min: 1000, max: 10_000 }

type BinderHost = Pick<Host, 'membership' | 'reports' | 'views' | 'clock'>

/** Binds each called name to the one project that has it. A binding outlives that project, so a later one cannot take a login over. */
export class NameBinder {
  readonly #host: BinderHost
  readonly #bindings: Pick<RecordMap<string>, 'values' | 'at'>
  readonly #resolver: NameResolver
  readonly #lookups = new Map<string, { readonly atMs: number; readonly answer: Promise<boolean> }>()
  /** The names that are not bound yet, by `bindingKey`. */
  readonly #searches = new Map<
    string,
    { readonly sinceMs: number; dueMs: number; owners: readonly string[] }
  >()
  /** What this node wanted in its last round. Nodes whose catalogs differ must not overwrite a digest in turns. */
  #lastInUse: Bindings = new Map()

  constructor(
    host: BinderHost,
    bindings: Pick<RecordMap<string>, 'values' | 'at'>,
    resolver: NameResolver = new NameLookup({ lookupsMax: 2, slowMax: 1 }),
  ) {
    this.#host = host
    this.#bindings = bindings
    this.#resolver = resolver
  }

  /** Binds what it can. Returns whether all names are bound. @throws ConsensusError as `propose` */
  async bind(
    steps: readonly Pick<MiddlewareStep, 'call' | 'callee'>[],
    inUse: Bindings,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { values } = this.#bindings
    const [wanted, open] = [new Map(inUse), new Set<string>()]
    for (const { call, callee } of steps) {
      if (call === undefined || call.isExact) continue
      const key = bindingKey(call)
      const isOwn = callee?.project === call.project && callee.copies.length > 0
      if (!isOwn && (values.has(key) || wanted.has(key))) continue
      const project = isOwn ? call.project : await this.#search(call, signal)
      if (project === undefined) open.add(key)
      else wanted.set(key, project)
    }
    for (const [key, value] of wanted) {
      const isSettled = rivalsIn(values.get(key)).length > 0 && rivalsIn(value).length === 0
      // Only the caller's own project replaces a binding.
      const replaces = isDigestKey(key)
        ? this.#lastInUse.get(key) !== value
        : isSettled || key.startsWith(`${value}/`)
      const hasRoom = values.size < (inUse.has(key) ? WITH_GUARDS_MAX : BINDINGS_MAX)
      const isDue = values.has(key) ? replaces && values.get(key) !== value : hasRoom
      if (isDue) await this.#bindings.at(key).write(value, { signal }, replaces ? undefined : 0)
    }
    this.#lastInUse = inUse
    for (const key of this.#searches.keys()) if (!open.has(key)) this.#searches.delete(key)
    return open.size === 0
  }

  /** The projects that had the name of an unbound call at this node's last search. */
  rivalsFor(call: Call): readonly string[] {
    return this.#searches.get(bindingKey(call))?.owners ?? []
  }

  /** Asks which projects have a name, in their files or in a container of any state. Null if a living host does not tell. */
  async ownersOf(name: string, signal: AbortSignal): Promise<readonly string[] | null> {
    const { membership, reports, views } = this.#host
    const members = membership
      .members()
      .filter((each) => /^(alive|suspect)$/.test(each.status) && levelOf(each) >= LEVEL.logins)
    const [deployed, { answers, missing }] = await Promise.all([
      views.projectsWithName?.(name),
      reports.askAll(members, {
        name: OWNERS_REPORT,
        question: () => name,
        read: readOwners,
        timeoutMs: ANSWER_MS,
        signal,
      }),
    ])
    if (missing.size > 0 || deployed === null) return null
    return [...new Set([...(deployed ?? []), ...[...answers.values()].flat()])].sort()
  }

  /** The names that only a wildcard has resolved. Traefik must not call them, because whatever answers there would decide who gets in. */
  readonly wildcardNames = new Set<string>()

  /** Tells whether this host resolves a name, which is then that of a machine. Never rejects. */
  isMachine(name: string): Promise<boolean> {
    const nowMs = this.#host.clock.now()
    for (const [each, { atMs }] of this.#lookups)
      if (nowMs - atMs >= LOOKUP_AGAIN_MS) this.#lookups.delete(each)
    return this.#lookups.getOrInsertComputed(name, () => ({
      atMs: nowMs,
      answer: this.#hasOwnAddress(name),
    })).answer
  }

  /** With a wildcard record in the host's search domain, every name resolves. A wildcard may have several addresses in turn. */
  async #hasOwnAddress(name: string): Promise<boolean> {
    const resolve = (host: string) =>
      this.#resolver.addresses(host, AbortSignal.timeout(LOOKUP_MS)).catch(() => [])
    const own = await resolve(name)
    if (own.length === 0) return false
    const ofAny = await resolve(randomUUID())
    const isMember = this.#host.membership.members().some((member) => member.name.toLowerCase() === name)
    const isOwn = isMember || !own.some(({ address }) => ofAny.some((each) => each.address === address))
    if (isOwn) this.wildcardNames.delete(name)
    else if (this.wildcardNames.size < BINDINGS_MAX) this.wildcardNames.add(name)
    return isOwn
  }

  async #search(call: Call, signal: AbortSignal): Promise<string | undefined> {
    const nowMs = this.#host.clock.now()
    const search = this.#searches.getOrInsert(bindingKey(call), { sinceMs: nowMs, dueMs: nowMs, owners: [] })
    if (nowMs < search.dueMs) return undefined
    search.dueMs = nowMs + Math.min(SEARCH_PAUSE_MS.max, SEARCH_PAUSE_MS.min + (nowMs - search.sinceMs) / 20)
    if (await this.isMachine(call.name)) return undefined
    search.owners = (await this.ownersOf(call.name, signal)) ?? []
    if (search.owners.includes(call.project)) return call.project
    return search.owners.length === 1 ? search.owners[0] : undefined
  }
}

function readOwners(answer: unknown): readonly string[] {
  if (!Array.isArray(answer)) throw new Error('the answer is no list')
  return answer.map(String)
}
