import { hash } from 'node:crypto'
import { listed } from '../../../runtime/words.ts'
import { nameOn } from '../document/host-objects.ts'
import { byPrecedence, PROJECT } from '../document/merge.ts'
import { faultsOf } from '../instance/faults.ts'
import { SENTINEL } from '../instance/mistakes.ts'
import { isGuard, isPerProject } from '../syntax/guards.ts'
import { canonicalJson, type JsonObject, objectAt, sameJson, textsOf } from '../syntax/json.ts'
import { ownName, withoutHost } from '../syntax/references.ts'
import { NEWEST_RELEASE } from '../syntax/schema.ts'
import { AddedMiddlewares } from './added-middlewares.ts'
import { CLUSTER, callOf, contestedBy, digestKey, rivalsIn } from './calls.ts'
import { calleeOf } from './copies.ts'
import { type DefinitionInForce, definitionsInForce, type Replacement } from './kept-definitions.ts'
import { CLOSED, type LoginFacts, type MiddlewareStep, mayGuard } from './steps.ts'
import { callerOf, isOtherVersion } from './users.ts'

interface Definition {
  readonly value: JsonObject
  readonly project: string | undefined
  readonly isGone?: boolean
  /** What the chain contains in the other versions of its project that receive requests. */
  readonly otherMembers?: readonly string[]
  readonly kept?: Replacement | undefined
}

const NO_EFFECT: JsonObject = { chain: { middlewares: [SENTINEL] } }
/** Chains that name each other several times would multiply. */
const STEPS_MAX = 256

/** Resolves the names of middlewares, and collects the objects that the answer to a poll needs for them. */
export class Middlewares {
  /** The objects that are added to the document, or replace those in it. */
  readonly added: AddedMiddlewares['objects']
  /** What the cluster must store: the projects of guards by `USING_PROJECT/@NAME`, and their digests by {@link digestKey}. */
  readonly inUse = new Map<string, string>()
  readonly #facts: LoginFacts
  readonly #added: AddedMiddlewares
  readonly #declared: ReadonlyMap<string, readonly DefinitionInForce[]>
  readonly #known = new Map<string, readonly MiddlewareStep[]>()
  readonly #digests = new Map<string, string>()
  /** `guardsInFiles` by the name of the guard. */
  readonly #inFiles = new Map<string, string[]>()

  constructor(facts: LoginFacts) {
    this.#facts = facts
    this.#added = new AddedMiddlewares(facts)
    this.added = this.#added.objects
    for (const key of facts.guardsInFiles ?? []) {
      const [project = '', name = ''] = key.split('/@')
      this.#inFiles.getOrInsert(name, []).push(project)
    }
    this.#declared = Map.groupBy(definitionsInForce(facts), ({ name }) => name)
  }

  /** Resolves the cluster's middlewares, all logins and the outdated guards even if no router has them, since Traefik's own files may name them. */
  unasked(): readonly MiddlewareStep[] {
    const logins = [...this.#declared].flatMap(([name, all]) =>
      all.some(({ value, kept }) => value.forwardAuth ?? kept) ? name : [],
    )
    return [...this.#facts.cluster.keys(), ...logins].flatMap((written) => {
      const steps = this.of(written, undefined)
      const [name, names] = [written.replace('@', '.'), steps.flatMap((each) => each.name ?? [])]
      if (!names.includes(name))
        this.added.middlewares[name] = names.length === 0 ? NO_EFFECT : { chain: { middlewares: names } }
      return steps
    })
  }

  /** Returns the steps that a name stands for in the labels of a project. */
  of(written: string, project: string | undefined): readonly MiddlewareStep[] {
    const key = `${project} ${written}`
    const known = this.#known.get(key)
    if (known !== undefined) return known
    this.#known.set(key, [closed(written, 'is a chain that contains itself')])
    const resolved = this.#resolve(written, project)
    const steps = resolved.length > STEPS_MAX ? [closed(written, 'is too long a chain')] : resolved
    this.#known.set(key, steps)
    return steps
  }

  #resolve(written: string, project: string | undefined): readonly MiddlewareStep[] {
    const { cluster } = this.#facts
    // The middlewares of one file name each other without the suffix.
    const spellings = [withoutHost(ownName(written)), ...(project === CLUSTER ? [`${written}@file`] : [])]
    const shared = spellings.find((each) => cluster.has(each))
    if (shared !== undefined) {
      const value = cluster.get(shared)
      if (!value) return [closed(written, 'cannot be used; `constellation traefik middlewares` says why')]
      return this.#build(written, shared.replace('@', '.'), { value, project: CLUSTER })
    }
    const name = written.replace(/@http$/, '')
    if (name.includes('@')) return [{ written, name, isUncertain: true }]
    const value = this.#added.served('middlewares', name)
    if (value === undefined) return [closed(written, 'is not defined')]
    const ofHost = name === withoutHost(name) ? undefined : this.#declarationOnHost(name, project)
    if (ofHost?.kept) return this.#build(written, name, { ...ofHost, project })
    return this.#ofLabels(written, name, { value, project })
  }

  /** Finds the origin of a middleware that differs by host, such as `login.on.n1`. */
  #declarationOnHost(name: string, project: string | undefined): DefinitionInForce | undefined {
    return this.#declared
      .get(withoutHost(name))
      ?.toSorted((a, b) => byPrecedence(a.from, b.from))
      .find(
        (each) =>
          callerOf(each.from) === project &&
          nameOn(each.name, [each.from.instance.node.record.name]) === name,
      )
  }

  /** The document has one middleware of each name. A guard must be that of the user's own project, or of the one that it is bound to. */
  #ofLabels(written: string, name: string, served: Definition): readonly MiddlewareStep[] {
    const { project } = served
    const key = `${project}/@${name}`
    const { bindings, guardsInFiles, replaced } = this.#facts
    const rivals = rivalsIn(bindings.get(key))
    const stored = rivals.length > 0 ? undefined : bindings.get(key)
    const bound =
      project === undefined ? undefined : (stored ?? (guardsInFiles?.has(key) ? project : undefined))
    const needsOwner =
      this.#inFiles.has(name) || this.#declared.get(name)?.some(({ value }) => isPerProject(value))
    if (!needsOwner && bound === undefined && rivals.length === 0) return this.#build(written, name, served)
    const all = this.#definitionsOf(name).filter(
      (each) => replaced === undefined || project !== replaced || each.project !== replaced,
    )
    const present = all.some(({ isGone }) => !isGone) ? all.filter(({ isGone }) => !isGone) : all
    const of = (wanted: string | undefined, among: readonly Definition[]) =>
      among.find((each) => wanted !== undefined && each.project === wanted)
    const own = of(project, present)
    if (own === undefined && project !== undefined && present.length > 1)
      for (const each of present)
        if (guardsInFiles?.has(`${each.project}/@${name}`)) this.#keepDigest(name, each)
    const isFree = own === undefined && bound === undefined
    const fault = isFree
      ? (this.#ambiguityOf(name, present, project) ?? this.#lostRivalOf(name, present, rivals))
      : null
    if (fault !== null) {
      const owners = [...present.flatMap((each) => each.project ?? []), ...(this.#inFiles.get(name) ?? [])]
      if (project !== undefined && owners.length > 0) this.inUse.set(key, contestedBy(owners))
      return [{ ...closed(written, fault), isAmbiguous: true }]
    }
    const chosen = isFree
      ? (present[0] ?? served)
      : (own ??
        of(bound, all) ??
        present.find((each) => bindings.has(key) && this.#isAsStored(name, each, String(bound))))
    if (chosen === undefined)
      return [closed(written, `belongs to the project "${bound}", where no container defines it now`)]
    const steps = this.#build(
      written,
      isFree || all.length === 1 ? name : `${name}.of.${chosen.project ?? ''}`,
      chosen,
    )
    // An identical guard that only stands in must not take over the binding.
    const standsIn = own === undefined && !isFree && chosen.project !== bound
    if (project !== undefined && !standsIn) this.#bind(project, name, chosen, { steps, present })
    return steps
  }

  /** Asks the cluster to store that `user` relies on this definition, if it is a guard that another could replace. */
  #bind(
    user: string,
    name: string,
    chosen: Definition,
    {
      steps,
      present,
    }: { readonly steps: readonly MiddlewareStep[]; readonly present: readonly Definition[] },
  ): void {
    if (chosen.project === undefined || chosen.isGone) return
    const { bindings, guardsInFiles } = this.#facts
    const key = `${user}/@${name}`
    // Most projects use only their own guards, which need no record while no other could take their place.
    const isAtRisk =
      chosen.project !== user ||
      bindings.has(key) ||
      steps.some(({ type, callee }) => type === 'forwardAuth' && callee?.copies.length) ||
      (!guardsInFiles?.has(key) && present.some(({ value }) => !sameJson(value, chosen.value)))
    const guards = steps.some(({ value, isUncertain }) => (value ? isGuard(value) : isUncertain))
    if (!isAtRisk || !guards) return
    this.inUse.set(key, chosen.project)
    this.#keepDigest(name, chosen)
  }

  /** Says why a name that is not bound has no single meaning, or returns null. A deployed project counts even while it is stopped. */
  #ambiguityOf(name: string, present: readonly Definition[], user: string | undefined): string | null {
    const [first, ...others] = present
    if (first === undefined) return null
    const named = (projects: readonly (string | undefined)[]): string =>
      listed(
        projects.toSorted().map((each) => (each === undefined ? 'another service' : `the project "${each}"`)),
      )
    if (others.some((each) => this.#digestOf(name, each) !== this.#digestOf(name, first)))
      return `is defined differently by ${named(present.map(({ project }) => project))}`
    // A user without a project is never bound, so each first deploy of an identical guard would close its routes.
    if (user === undefined) return null
    const seen = new Set(present.map(({ project }) => project))
    // An agent of an earlier release does not mark callers.
    for (const { from } of this.#declared.get(name) ?? [])
      if (!from.gone && callerOf(from) === undefined)
        seen.add(from.labels.get(`${PROJECT}.part-of`) ?? from.labels.get(PROJECT))
    const stopped = (this.#inFiles.get(name) ?? []).filter(
      (each) => !seen.has(each) && !this.#isAsStored(name, first, each),
    )
    if (stopped.length === 0) return null
    return `is defined by ${named([first.project])}, and also by ${named(stopped)}, where its container does not run`
  }

  /** The guard that remains of several may be the weakest, and nobody has chosen it. */
  #lostRivalOf(name: string, present: readonly Definition[], rivals: readonly string[]): string | null {
    const lost = rivals.find(
      (rival) => !present.some((each) => each.project === rival || this.#isAsStored(name, each, rival)),
    )
    return lost === undefined
      ? null
      : `may mean the one that the project "${lost}" has had; to use the one that remains, run \`sudo constellation traefik unbind ${lost}\``
  }

  /** Tells whether a definition does the same as the last one that is known of the project `owner`. */
  #isAsStored(name: string, definition: Definition, owner: string): boolean {
    return this.#facts.bindings.get(digestKey(owner, name)) === this.#digestOf(name, definition)
  }

  #keepDigest(name: string, definition: Definition): void {
    this.inUse.set(digestKey(String(definition.project), name), this.#digestOf(name, definition))
  }

  #digestOf(name: string, definition: Definition): string {
    return this.#digests.getOrInsertComputed(`${definition.project} ${name}`, () =>
      hash('sha256', this.#effectOf(definition)),
    )
  }

  /** Returns one definition for each project. */
  #definitionsOf(name: string): readonly Definition[] {
    const all = this.#declared.get(name) ?? []
    const byProject = new Map<string | undefined, Definition>()
    for (const { value, from, kept } of all.toSorted((a, b) => byPrecedence(a.from, b.from)))
      byProject.getOrInsertComputed(callerOf(from), (project) => {
        const others = all.filter(
          (each) => each.from.excluded === null && isOtherVersion(each.from, [{ from }]),
        )
        return {
          value,
          project,
          kept,
          isGone: from.gone === true,
          otherMembers: others.flatMap((each) => membersOf(each.value)),
        }
      })
    // The same labels on an agent of an earlier release have no project.
    const unplaced = byProject.get(undefined)
    if (
      unplaced &&
      byProject.values().some((each) => each !== unplaced && sameJson(each.value, unplaced.value))
    )
      byProject.delete(undefined)
    return [...byProject.values()]
  }

  #effectOf({ value, project, kept }: Definition): string {
    const call = project === undefined ? null : callOf(value, project)
    const steps = value.chain
      ? [...membersOf(value), ...(kept?.members ?? [])].flatMap((each) => this.of(each, project))
      : [{ name: '', value, callee: call && calleeOf(call, this.#facts) }]
    return steps
      .map((step) =>
        step.value?.errors
          ? 'errors'
          : `${step.callee?.project} ${canonicalJson(step.value ?? step.name ?? '')}`,
      )
      .join()
  }

  #build(written: string, name: string, definition: Definition): readonly MiddlewareStep[] {
    const { value, project, kept } = definition
    if (kept?.fault) return [{ ...closed(written, kept.fault), isKept: true }]
    const [type = '', second] = Object.keys(value)
    const step = { written, name, type, value, ...(kept && { isKept: true }) }
    if (faultsOf({ key: '', section: 'http', kind: 'middlewares', name, value }, NEWEST_RELEASE).length > 0) {
      const fault = 'has a mistake'
      return [
        type === 'errors' && second === undefined ? { ...step, name: null, fault } : closed(written, fault),
      ]
    }
    if (type === 'chain') {
      const own = membersOf(value).flatMap((each) => this.of(each, project))
      const further = [...(definition.otherMembers ?? []), ...(kept?.members ?? [])]
      const others = new Set(further.flatMap((each) => this.of(each, project)))
      return [...own, ...others.values().filter((each) => mayGuard(each) && !own.includes(each))]
    }
    this.#added.put(name, value)
    if (type === 'errors') return [{ ...step, ...this.#added.errorPages(name, definition) }]
    const { usersFile, tls, redis } = objectAt(value, type)
    const isUncertain = type === 'plugin' || (usersFile ?? tls ?? redis) !== undefined
    return [{ ...step, isUncertain, ...(type === 'forwardAuth' && this.#added.login(name, definition)) }]
  }
}

function membersOf(middleware: JsonObject): readonly string[] {
  return textsOf(objectAt(middleware, 'chain').middlewares)
}

function closed(written: string, fault: string): MiddlewareStep {
  return { written, name: CLOSED, fault }
}
