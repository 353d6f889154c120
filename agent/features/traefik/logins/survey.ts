import { bindingKey, type Call, callOf } from '../../../../providers/traefik/logins/calls.ts'
import { Middlewares } from '../../../../providers/traefik/logins/middlewares.ts'
import { mayGuard } from '../../../../providers/traefik/logins/steps.ts'
import { callerOf, DEFINITIONS } from '../../../../providers/traefik/logins/users.ts'
import { ownName } from '../../../../providers/traefik/syntax/references.ts'
import { inTurns } from '../../../../runtime/steps.ts'
import type { LoginSurvey } from '../../../contract/logins.ts'
import type { Pollers } from '../pollers.ts'
import type { ReloadableTraefik } from '../reloadable-traefik.ts'
import { unboundText } from './faults.ts'
import type { Logins } from './logins.ts'

/** Answers the questions of a deploy's plan about middlewares outside its files. It changes nothing. */
export async function surveyLogins(
  logins: Logins,
  traefik: ReloadableTraefik,
  pollers: Pollers,
  project: string,
  signal: AbortSignal,
): Promise<LoginSurvey> {
  const facts = logins.facts(await traefik.latest())
  // The new files replace those that are deployed.
  const guardsInFiles = new Set(
    [...(facts.guardsInFiles ?? [])].filter((key) => !key.startsWith(`${project}/`)),
  )
  const middlewares = new Middlewares({ ...facts, guardsInFiles, replaced: project })
  const definitions = await inTurns(DEFINITIONS.from(facts.document.parts))
  const faultOf = async (
    call: Call | null | undefined,
    ownNames: ReadonlySet<string>,
  ): Promise<string | null> => {
    if (!call || call.name.includes('.') || (call.project === project && ownNames.has(call.name))) return null
    const bound = call.isExact ? call.project : facts.bindings.get(bindingKey(call))
    if (bound === undefined && (await logins.binder.isMachine(call.name))) return null
    const others = (await logins.binder.ownersOf(call.name, signal))?.filter((each) => each !== project)
    if (others === undefined) return null
    const owners = ownNames.has(call.name) ? [...others, project] : others
    if (bound === undefined) return owners.length === 1 ? null : unboundText(call.name, owners)
    if (!owners.includes(bound)) return `calls "${call.name}" of the project "${bound}", which is not there`
    return bound !== project && logins.isDown(call, facts)
      ? `calls "${call.name}" of the project "${bound}", which is down`
      : null
  }
  return {
    ofCluster: new Set(facts.cluster.keys()),
    lacksFileProvider: () => pollers.allLack('file'),
    entryPoints: () => pollers.entryPoints(),
    faultOfLogin: (value, ownNames) => faultOf(callOf(value, project), ownNames),
    async middleware(written, ownNames) {
      const name = ownName(written)
      // What the running version defines ends with this deploy.
      const isDefined =
        facts.cluster.has(name) ||
        definitions.some((each) => each.name === name && callerOf(each.from) !== project)
      if (!isDefined)
        return written.includes('@')
          ? { isGuard: true, fault: null }
          : { isGuard: true, isUndefined: true, fault: 'is not defined' }
      const steps = middlewares.of(name, project).filter(({ type }) => type !== 'errors')
      const wasOwn = !facts.cluster.has(name) && facts.bindings.get(`${project}/@${name}`) === project
      if (wasOwn && steps.some(({ fault }) => fault !== undefined))
        return {
          isGuard: true,
          fault: `belongs to this project; after the deploy, run \`sudo constellation traefik unbind ${project}\``,
        }
      const faults = await Promise.all(
        steps.map(({ call, fault }) => (call ? faultOf(call, ownNames) : fault)),
      )
      return {
        isGuard: steps.some(mayGuard),
        fault: faults.find(Boolean) ?? null,
      }
    },
  }
}
