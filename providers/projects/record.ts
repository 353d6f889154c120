import type { Assignment, ChangeOutcome, Placement, Project } from './project.ts'
import type { Version } from './version.ts'

/* What follows from the record of a project alone. */

const VERSIONS_KEPT = 10
const OUTCOMES_KEPT = 10

export function versionOf(project: Project, number: number | null): Version | undefined {
  return project.versions.find((version) => version.number === number)
}

/** The current version and the one that rolls out. After a failed first deploy that is the failed one. */
export function liveVersions(project: Project): readonly Version[] {
  const live = project.versions.filter(
    ({ number }) => number === project.current || number === project.rollout?.to,
  )
  return live.length > 0 ? live : project.versions.slice(-1)
}

/** The sources that these versions mount, each once. */
export function mountedBy(versions: readonly Pick<Version, 'shape'>[]): readonly string[] {
  return [...new Set(versions.flatMap(({ shape }) => Object.values(shape.sources ?? {})))].sort()
}

/** The sources whose changes reach the hosts of a project: the one that it follows, and those that its containers mount. */
export function sourcesOf(project: Project): readonly string[] {
  return [...new Set([project.follows?.source ?? [], mountedBy(liveVersions(project))].flat())]
}

/** The assignments that are neither spares nor on their way out. */
export function copiesOf(project: Project): readonly Assignment[] {
  return project.assignments.filter(({ role }) => role === undefined)
}

/** The named hosts, if each of them is to run a copy; else null. */
export function namedHosts({ on, copies }: Placement): readonly string[] | null {
  return on.kind === 'nodes' && copies.min === on.nodes.length ? on.nodes : null
}

export function isRemoved({ wanted }: Project): boolean {
  return wanted === 'removed' || wanted === 'removed-with-data'
}

/** How many copies should run now. */
export function copiesWanted({ placement: { copies }, scaledTo = 0 }: Project): number {
  return Math.min(copies.max, Math.max(copies.min, scaledTo))
}

/** An assignment that says nothing yet. `assign` fills it in. */
export function newAssignment(node: string, nowMs: number): Assignment {
  return { node, version: null, prepare: [], beside: null, isGuarded: false, generation: 0, sinceMs: nowMs }
}

/** The record with the assignment of one host changed or added. */
export function withAssignment(project: Project, assignment: Assignment): Project {
  const { assignments } = project
  return {
    ...project,
    assignments: assignments.some(({ node }) => node === assignment.node)
      ? assignments.map((each) => (each.node === assignment.node ? assignment : each))
      : [...assignments, assignment],
  }
}

/** Adds a version, and forgets the oldest ones that nothing uses. */
export function withVersion(project: Project, version: Version): Project {
  const used = new Set([
    project.current,
    ...project.assignments.flatMap((each) => [each.version, ...each.prepare]),
  ])
  const unused = project.versions.filter(({ number }) => !used.has(number))
  const dropped = unused.slice(0, Math.max(0, project.versions.length + 1 - VERSIONS_KEPT))
  return { ...project, versions: [...project.versions.filter((each) => !dropped.includes(each)), version] }
}

export function withOutcome(project: Project, outcome: ChangeOutcome): Project {
  return { ...project, outcomes: [...project.outcomes, outcome].slice(-OUTCOMES_KEPT) }
}

/** A copy of an object that lacks some of its optional fields. */
export function without<T extends object>(value: T, ...fields: readonly (keyof T)[]): T {
  const copy = { ...value }
  for (const field of fields) delete copy[field]
  return copy
}
