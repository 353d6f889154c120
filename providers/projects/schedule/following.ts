import { shellQuote } from '../../../runtime/shell-quote.ts'
import { type Revision, short } from '../../sources/source.ts'
import { mayBegin } from '../model/conflicts.ts'
import type { FollowedSource, HandledRevision } from '../model/followed-source.ts'
import type { Project } from '../model/project.ts'
import { isRemoved, versionOf, without } from '../model/record.ts'
import { liveCheckOf } from '../model/route-check.ts'
import { isSameContent, type VersionContent } from './versions.ts'

/* Pure functions for a project that follows a source: when to deploy the source's current revision, and how to record the result. */

/** The delays between retries of an automatic deploy that was refused for a reason outside its files, such as an unreachable registry. */
const RETRY_MS = [10_000, 60_000, 300_000, 1_800_000]

/** Whether a project that deploys automatically from a source, such as a Git repository, runs that source's current revision. */
export interface FollowStatus {
  /** The deploy state of the latest revision of a project's source, such as Git. `held`: a user's rollback keeps it from being deployed. */
  readonly state: 'current' | 'deploying' | 'waiting' | 'refused' | 'failed' | 'held'
  /** One line for users that says whether the source's latest revision is deployed, waiting, refused or failed. */
  readonly text: string
  readonly refusals: readonly string[]
}

/** Names a revision for users, such as `commit 1a2b3c4`. */
export function revisionText({ id, commit }: Pick<Revision, 'id' | 'commit'>): string {
  return commit === null ? `revision ${short(id)}` : `commit ${short(commit)}`
}

/**
 * Returns when a source's revision should be deployed automatically, in milliseconds since 1970;
 * Infinity if it has been handled, or if the project is busy or stopped.
 */
export function dueAtMs(project: Project, revision: Revision): number {
  const { follows } = project
  if (follows === undefined || hindranceOf(project) !== null) return Infinity
  return follows.taken?.revision === revision.id ? (follows.taken.retryAtMs ?? Infinity) : 0
}

/** Records that a source's revision was accepted for deployment, and which new or existing version of the project corresponds to it. */
export function recordAcceptedRevision(
  project: Project,
  follows: Omit<FollowedSource, 'taken' | 'version'>,
  revision: string,
  version: FollowedSource['version'],
): Project {
  return { ...project, follows: { ...follows, version, taken: { revision, refusals: [] } } }
}

/** Records that the automatic deploy of a revision was refused, and schedules a retry unless the refusal is final or the retries are used up. */
export function recordRefusedRevision(
  project: Project & { readonly follows: FollowedSource },
  revision: string,
  refusals: readonly string[],
  { isFinal, nowMs }: { readonly isFinal: boolean; readonly nowMs: number },
): Project {
  const before = project.follows.taken
  const tries = (before?.revision === revision ? (before.tries ?? 0) : 0) + 1
  const pauseMs = isFinal ? undefined : RETRY_MS[tries - 1]
  const taken: HandledRevision = {
    revision,
    refusals,
    isMasked: true,
    tries,
    ...(pauseMs && { retryAtMs: nowMs + pauseMs }),
  }
  return { ...project, follows: { ...project.follows, taken } }
}

/** Keeps the source's current revision from being deployed or retried after a user's rollback. Only a later revision is deployed. */
export function holdBackRevision(project: Project, revision: Revision | undefined): Project {
  const { follows } = project
  if (follows === undefined || revision === undefined) return project
  const taken: HandledRevision =
    follows.taken?.revision === revision.id
      ? without(follows.taken, 'retryAtMs')
      : { revision: revision.id, refusals: [], isSkipped: true }
  return { ...project, follows: { ...follows, taken } }
}

/**
 * Tells whether a revision has the same files and images as the last accepted revision. It then creates no version, so that a changed
 * README does not bring back a version that failed or was rolled back.
 */
export function isRepeated(project: Project, content: VersionContent): boolean {
  const last = versionOf(project, project.follows?.version ?? null)
  return last !== undefined && hasSameFiles(last, content)
}

/** Describes for users whether the latest revision of a project's source, such as Git, is deployed. @param revision undefined if there is none */
export function followStatusOf(
  project: Project,
  follows: FollowedSource,
  revision: Revision | undefined,
): FollowStatus {
  const { taken } = follows
  const is = (state: FollowStatus['state'], text: string): FollowStatus => ({ state, text, refusals: [] })
  if (revision === undefined) return is('waiting', 'the source has no revision')
  const what = revisionText(revision)
  const next = follows.build ? 'is next, once its images are built' : 'is next'
  if (taken?.revision !== revision.id) return is('waiting', `${what} ${hindranceOf(project) ?? next}`)
  const again = taken.retryAtMs === undefined ? '' : ', and will be tried again'
  if (taken.refusals.length > 0)
    return { state: 'refused', text: `${what} was refused${again}`, refusals: taken.refusals }
  const held = is('held', `${what} is held back by a rollback, until a revision changes the project`)
  if (taken.isSkipped) return held
  const { rollout, current, outcomes } = project
  if (rollout?.to === follows.version && rollout.step !== 'rolling-back')
    return is('deploying', `${what} is version ${rollout.to}, which ${ROLLOUT[rollout.step]}`)
  const outcome = outcomes.findLast(({ of }) => of === follows.version)
  if (current === follows.version && outcome?.result === 'failed')
    return is('failed', `${what}: ${outcome.text}`)
  if (current === follows.version && isAwaitingRoutes(project))
    return is('deploying', `${what} is version ${current}, whose routes have not answered yet`)
  const coming = rollout === null || rollout.step === 'rolling-back' ? current : rollout.to
  const [made, running] = [versionOf(project, follows.version), versionOf(project, coming)]
  const hasOnlyOtherImages = project.autoUpdate !== undefined && made?.bundle === running?.bundle
  // A source revision still counts as deployed if its version has left the history: only secret changes can have displaced it, so its files still run.
  if (made === undefined || hasOnlyOtherImages || (running !== undefined && hasSameFiles(made, running)))
    return is('current', `${what} is deployed`)
  if (rollout?.to === follows.version)
    return is('deploying', `${what} is being rolled back: ${rollout.reason}`)
  return outcome?.result === 'failed' ? is('failed', `${what}: ${outcome.text}`) : held
}

/** Returns the `deploy` command that redeploys a project with these flags, with `--from` if it deploys automatically from a source such as Git. */
export function deployCommandOf(
  { name, partOf, follows }: Project,
  flags: readonly string[],
  folder = 'FOLDER',
): string {
  const files = follows
    ? ['--from', follows.source, follows.path, ...follows.files.flatMap((file) => ['-f', file])]
    : [folder]
  const words = [...files, '--name', partOf ?? name, ...flags]
  return `sudo constellation deploy ${words.map(shellQuote).join(' ')}`
}

const ROLLOUT = { preparing: 'is being prepared', updating: 'rolls out', waiting: 'waits to be promoted' }

/** Returns why the deploy of a source's revision must wait, as a phrase that follows the revision's name; null if it can be deployed now. */
function hindranceOf(project: Project): string | null {
  const { wanted, rollout } = project
  if (wanted === 'stopped' || isRemoved(project)) return 'is deployed when the project is started'
  // Delay the next automatic deploy until the current version's URLs are checked. If both versions failed, none would be left to roll back to.
  if (rollout === null && isAwaitingRoutes(project))
    return `is deployed after the routes of version ${project.current} were checked`
  if (mayBegin('renew', project)) return null
  if (rollout?.step === 'waiting') return `is deployed when version ${rollout.to} is promoted`
  if (rollout !== null) return `is deployed after version ${rollout.to}`
  return 'is deployed after the move'
}

function isAwaitingRoutes(project: Project): boolean {
  const check = liveCheckOf(project)
  return check !== undefined && !check.isOver
}

function hasSameFiles(a: VersionContent, b: VersionContent): boolean {
  return isSameContent({ ...a, secrets: {} }, { ...b, secrets: {} })
}
