import { isLoopback } from '../../../../discovery/host-port.ts'
import { ComposeError } from '../../../../providers/compose/errors.ts'
import { decideGuards, type GuardLoss } from '../../../../providers/projects/domains/guard-changes.ts'
import { bindingsOf } from '../../../../providers/projects/domains/publishing.ts'
import { NO_GUARDS, recordDecidedGuards } from '../../../../providers/projects/model/guards.ts'
import type { BundleFiles } from '../../../../providers/projects/model/packing.ts'
import { versionOf } from '../../../../providers/projects/model/record.ts'
import { portText } from '../../../../providers/projects/model/routing.ts'
import type { ProjectShape } from '../../../../providers/projects/model/version.ts'
import { loadBundle } from '../../../../providers/projects/spec/analyse.ts'
import type { LoadedProject } from '../../../../providers/projects/spec/load.ts'
import { whereOf } from '../../../../providers/projects/spec/routes/declared.ts'
import {
  guardDefinitionsOf,
  middlewaresIn,
} from '../../../../providers/projects/spec/routes/guard-definitions.ts'
import { guardedRoutesOf } from '../../../../providers/projects/spec/routes/guarded-routes.ts'
import { applyRouting } from '../../../../providers/projects/spec/routes/routed-files.ts'
import { type GuardJudge, routersOf } from '../../../../providers/projects/spec/routes/routers.ts'
import { guardNameOf } from '../../../../providers/traefik/logins/guard-definition.ts'
import type { GuardedRoute } from '../../../../providers/traefik/logins/guarded-route.ts'
import type { ProjectsContext } from '../cluster/context.ts'
import type { DeployLoss } from '../contract/deploy/plan.ts'
import type { DeployInquiry } from '../planning/inquiry.ts'
import { ifUnreadable } from '../planning/notes.ts'
import type { DeployStep, InquiryContext } from '../planning/step.ts'
import { containerNamesOf } from './container-names.ts'
import { keepsDefinitions } from './kept-guards.ts'
import { guardNamesOf } from './logins.ts'

/* Reads the guarded routes from the files of a project, and tells a deploy which guards it would end. */

type GuardsContext = Pick<ProjectsContext, 'store' | 'levels'> &
  Partial<Pick<ProjectsContext, 'surveyLogins'>>

/** The deploy step that finds the new version's access middlewares and unpublished ports, and records which earlier ones the deploy removes. */
export const KEEP_GUARDS: DeployStep = {
  inquire: inquireGuards,
  amend: ({ guards }, { next }) => recordDecidedGuards(next, guards.before, guards.after),
}

async function inquireGuards(
  { name, request: { bundle }, requested, analysis }: DeployInquiry,
  context: InquiryContext,
): Promise<Pick<DeployInquiry, 'analysis' | 'guards'>> {
  const { declared, withMiddlewares, refusals } = analysis
  const before = context.store.guardsOf(name)
  const isIdle = withMiddlewares === undefined && analysis.shape.routing === undefined && before === NO_GUARDS
  if (isIdle || refusals.length > 0 || analysis.shape.isolation)
    return { analysis, guards: { before, after: before, losses: [] } }
  const loaded = applyRouting(await loadBundle(bundle, name), analysis.shape)
  const judge = judgeOf(context, name, loaded, context.signal)
  const [routers, middlewares] = [await routersOf(loaded, judge), middlewaresIn(loaded)]
  const routed = withRoutes(analysis.shape, guardedRoutesOf(routers), loaded)
  const isKept = keepsDefinitions(context)
  const shape = isKept ? await withGuardDefinitions(routed, loaded, judge) : routed
  const old = context.store.projects.values.get(name)
  const bindings = [...loaded.services.values()]
    .flatMap(bindingsOf)
    .filter(({ hostIp }) => !isLoopback(hostIp))
  const { guards: after, losses } = decideGuards(before, {
    ...{ shape, routers },
    running: old && versionOf(old, old.current)?.shape,
    defined: isKept ? new Set(middlewares.keys()) : null,
    published: bindings.map(portText),
    typedMiddlewares: declared ? undefined : requested.middlewares === null ? [] : requested.middlewares,
    isRepublishing: !declared && requested.unpublish === false,
  })
  const described = (loss: GuardLoss): DeployLoss[] => {
    if ('port' in loss) {
      const port = portText(loss.port)
      const binding = bindings.find((each) => portText(each) === port)
      const where = (declared?.unpublish ?? declared ?? binding)?.where ?? bundle.composeFiles[0] ?? ''
      return [
        { key: 'unpublish', where, message: `"${port}" is published again, where no middleware protects it` },
      ]
    }
    if ('definition' in loss) {
      const message = `the middleware "${guardNameOf(loss.definition)}" gets back the definition that a later deploy has replaced`
      const objects = middlewares.get(loss.definition.key) ?? []
      return objects.slice(0, 1).map((each) => ({ key: 'middlewares', where: whereOf(each), message }))
    }
    const { route, router } = loss
    const where = ((router.isOfDomain && (declared?.middlewares ?? declared)) || router).where
    return loss.middlewares.map((each) => ({
      ...{ key: 'middlewares', where },
      message: `${route.name} loses the middleware "${each}"`,
    }))
  }
  const distinct = new Map(losses.flatMap(described).map((each) => [each.message, each]))
  const unkept = isKept ? [] : await changedGuardsOf(context, name, loaded, judge)
  const notes = unkept.map((guard) => ({
    where: '',
    kind: 'guard-not-kept' as const,
    remedy: 'upgrade all members, and then deploy again',
    message: `a member runs a release before 0.9.0, so a rollback or a failure of this version brings back the former definition of the middleware "${guard}"`,
  }))
  return {
    analysis: { ...analysis, shape, notes: [...analysis.notes, ...notes] },
    guards: { before, after, losses: [...distinct.values()] },
  }
}

/** Returns the names of the access middlewares that the new files define differently than the running version, as with a new password. */
async function changedGuardsOf(
  { store }: GuardsContext,
  name: string,
  loaded: LoadedProject,
  judge: GuardJudge,
): Promise<readonly string[]> {
  const old = store.projects.values.get(name)
  const running = old && versionOf(old, old.current)
  const bundle = running && store.bundle(running.bundle)
  const former =
    running && bundle && (await loadBundle(bundle, name, running.shape).catch(ifUnreadable(null)))
  if (!running || !former) return []
  const before = await guardDefinitionsOf(applyRouting(former, running.shape), judge)
  return (await guardDefinitionsOf(loaded, judge))
    .filter(({ key, digests }) =>
      before.some((each) => each.key === key && each.digests.join() !== digests.join()),
    )
    .map(guardNameOf)
}

/** Adds the protected routes and access middlewares to the stored summary of a version from before 0.9.0; returns it as is if it lacks none. */
export async function addGuardsFromFiles(
  context: GuardsContext,
  name: string,
  { bundle, shape }: { readonly bundle: BundleFiles; readonly shape: ProjectShape },
  signal: AbortSignal,
): Promise<ProjectShape> {
  if ((shape.guardedRoutes && shape.guardDefinitions) || shape.isolation) return shape
  try {
    const loaded = applyRouting(await loadBundle(bundle, name, shape), shape)
    const judge = judgeOf(context, name, loaded, signal)
    const routed = shape.guardedRoutes
      ? shape
      : withRoutes(shape, guardedRoutesOf(await routersOf(loaded, judge)), loaded)
    const isDue = shape.guardDefinitions === undefined && keepsDefinitions(context)
    return isDue ? await withGuardDefinitions(routed, loaded, judge) : routed
  } catch (error) {
    if (error instanceof ComposeError) return shape
    throw error
  }
}

/** Adds the protected routes to a version's summary. It adds the access middlewares' names too if the deploying node, lacking routing, stored none. */
function withRoutes(
  shape: ProjectShape,
  guardedRoutes: readonly GuardedRoute[],
  loaded: LoadedProject,
): ProjectShape {
  if (guardedRoutes.length === 0) return shape
  const guards = shape.guards ?? guardNamesOf(loaded)
  return { ...shape, guardedRoutes, ...(guards.length > 0 && { guards }) }
}

async function withGuardDefinitions(
  shape: ProjectShape,
  loaded: LoadedProject,
  judge: GuardJudge,
): Promise<ProjectShape> {
  const guardDefinitions = await guardDefinitionsOf(loaded, judge)
  return guardDefinitions.length === 0 ? shape : { ...shape, guardDefinitions }
}

/** Returns a test for whether a middleware controls access. One that has protected a route still counts as such while its container is down. */
function judgeOf(
  context: GuardsContext,
  project: string,
  loaded: LoadedProject,
  signal: AbortSignal,
): GuardJudge {
  const { routes, definitions = [] } = context.store.guardsOf(project)
  const proven = [
    ...routes.flatMap(({ middlewares, unknown }) => middlewares.filter((name) => !unknown?.includes(name))),
    ...definitions.flatMap(({ members = [] }) => members),
  ]
  const verdicts = new Map<string, ReturnType<GuardJudge>>()
  let survey: ReturnType<ProjectsContext['surveyLogins']> | undefined
  const judge: GuardJudge = async (name) => {
    survey ??= context.surveyLogins?.(project, signal)
    const { isGuard = true, isUndefined } =
      (await (await survey)?.middleware(name, containerNamesOf(loaded))) ?? {}
    if (isUndefined && !proven.includes(name)) return 'unknown'
    return isGuard ? 'guard' : 'harmless'
  }
  return (name) => verdicts.getOrInsertComputed(name, judge)
}
