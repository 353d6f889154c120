import { isDeepStrictEqual } from 'node:util'
import type { KvOperation } from '../../../../consensus/client.ts'
import { ProjectError } from '../../../../providers/projects/errors.ts'
import type { FollowedSource, Project } from '../../../../providers/projects/project.ts'
import {
  dueAtMs,
  isRepeated,
  withRefusals,
  withTaken,
} from '../../../../providers/projects/schedule/following.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import type { ProjectsContext } from '../api/context.ts'
import { refusalText } from '../api/requests.ts'
import { requireLevel } from '../deploy/checks.ts'
import { type FromSource, requestFrom } from '../deploy/from-source.ts'
import { planOf } from '../deploy/groups/plan.ts'
import { inquire } from '../deploy/inquire.ts'
import { type ProjectInquiry, storedBundle } from '../deploy/inquiry.ts'
import { commit, refresh, type WriteDecision } from '../deploy/records.ts'
import { withoutSkippedImages } from '../updates/deploying.ts'

/** They lie in the record of the project. */
const REFUSALS_KEPT = 5
/** While no host gives the files of a revision. That says nothing about them, so it is tried until one does. */
const UNREAD_RETRY_MS = 15_000

type Followed = Project & { readonly follows: FollowedSource }

/**
 * Deploys the current revision of the source that a project follows, if that is due, or records why not. Both commit together with
 * the note that the revision is taken, so no revision is deployed twice. Answers the new record; null if nothing was written.
 * @param guard of the lease
 * @throws ProjectError `PRJ_BUSY`; ConsensusError; the reason of the signal
 */
export async function attempt(
  context: ProjectsContext,
  name: string,
  guard: KvOperation,
  signal: AbortSignal,
): Promise<Project | null> {
  await refresh(context, { signal })
  const due = dueOf(context, name)
  if (due === null) return null
  const { project, source, revision } = due
  const given = context.store.given(project.follows.given)
  const examined =
    given === null
      ? new ProjectError(
          'PRJ_FAILED',
          'no key of this cluster opens the variables and logins of the project; run `constellation deploy --from` again',
        )
      : await examine(
          withoutSkippedImages(context, name),
          name,
          { ...project.follows, source, revision, given },
          signal,
        )
  const decide = (): WriteDecision<Project | null> => {
    // A newer revision, a rollback or another deploy has come between.
    const now = dueOf(context, name)
    if (now?.revision.id !== revision.id || !isDeepStrictEqual(now.project.follows, project.follows))
      return { answer: null }
    const {
      project: next,
      groups = [],
      operations = [],
    } = outcomeOf(context, now.project, revision.id, examined)
    return { answer: next, project: next, groups, operations: [guard, ...operations] }
  }
  return commit(context, name, decide, { signal }, [source.name])
}

function dueOf({ store, sources, clusterOf }: ProjectsContext, name: string) {
  const project = store.projects.values.get(name)
  const source = project?.follows && sources.get(project.follows.source)
  const revision = source?.revisions.at(-1)
  if (!project || !source || !revision || dueAtMs(project, revision) > clusterOf().nowMs) return null
  return { project: project as Followed, source, revision }
}

async function examine(
  context: ProjectsContext,
  name: string,
  from: FromSource,
  signal: AbortSignal,
): Promise<ProjectInquiry | ProjectError | SourceError> {
  try {
    const inquiry = await inquire(context, name, await requestFrom(context, name, from, signal), {
      from,
      signal,
    })
    await requireLevel(context, inquiry, { signal })
    return inquiry
  } catch (error) {
    signal.throwIfAborted()
    if (error instanceof ProjectError || error instanceof SourceError) return error
    throw error
  }
}

function outcomeOf(
  context: ProjectsContext,
  project: Followed,
  revision: string,
  examined: ProjectInquiry | ProjectError | SourceError,
): { readonly project: Project } & Pick<WriteDecision<null>, 'groups' | 'operations'> {
  const { nowMs } = context.clusterOf()
  const { follows } = project
  const refused = (refusals: readonly string[], isFinal: boolean) => ({
    project: withRefusals(project, revision, refusals.slice(0, REFUSALS_KEPT), { isFinal, nowMs }),
  })
  if (examined instanceof ProjectError) return refused([examined.message], examined.code === 'PRJ_REFUSED')
  if (examined instanceof SourceError) {
    const taken = { revision, refusals: [examined.message], retryAtMs: nowMs + UNREAD_RETRY_MS }
    return { project: { ...project, follows: { ...follows, taken } } }
  }
  const { request, analysis, pinned, from } = examined.groups[0] ?? examined
  const bundle = storedBundle(context, project, request) ?? ''
  if (isRepeated(project, { bundle, shape: analysis.shape, images: pinned.images, secrets: {} }))
    return { project: withTaken(project, follows, revision, follows.version) }
  const by = from?.revision.cause === 'fetch' ? `source ${follows.source}` : (from?.revision.by ?? '')
  const {
    answer: plan,
    project: next = project,
    groups = [],
    operations = [],
  } = planOf(context, examined, by)
  if (plan.refusals.length === 0) return { project: next, groups, operations }
  return refused(plan.refusals.map(refusalText), analysis.refusals.length > 0)
}
