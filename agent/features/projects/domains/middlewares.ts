import { lostGuards, lostMiddlewares, versionInForce } from '../../../../providers/projects/domains/claims.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { middlewaresOf, type Routing } from '../../../../providers/projects/model/routing.ts'
import { exposuresOf } from '../../../../providers/projects/schedule/present-middlewares.ts'
import type { Analysis } from '../../../../providers/projects/spec/analyse.ts'
import type { Remarks } from '../../../../providers/projects/spec/remark.ts'

/**
 * Returns the entries of `--middleware` that are in force after a deploy. Those of a removed domain end with it.
 * @param asked undefined if the deploy says nothing about them
 */
export function middlewaresAfter(
  before: Routing | undefined,
  asked: readonly string[] | undefined,
  domains: readonly { readonly name: string }[],
  remarks: Remarks,
): readonly string[] {
  const applies = (entry: string): boolean =>
    domains.some(({ name }) => middlewaresOf({ middlewares: [entry] }, name).length > 0)
  for (const entry of asked?.filter((each) => !applies(each)) ?? [])
    remarks.refuse(
      '',
      `the middleware "${entry}" applies to no domain of the project`,
      'add --domain NAME, or name it in the "middlewares" label of a router',
    )
  const middlewares = [...new Set(asked ?? before?.middlewares)].filter(applies)
  for (const loss of lostMiddlewares(before, { domains, middlewares }))
    remarks.note('', loss, '', { kind: 'middleware-ends' })
  return middlewares
}

/**
 * Notes the logins that end with a deploy although no `--middleware` has changed: with their domain, or with their labels.
 * @param groups the records of the project, the main one first
 */
export function noteEndedLogins(
  groups: readonly Project[],
  { shape, declared }: Analysis,
  remarks: Remarks,
): void {
  const shapes = groups.flatMap((each) => versionInForce(each)?.shape ?? [])
  const before = { routing: shapes[0]?.routing, services: shapes.flatMap(({ services }) => services) }
  const messages = [
    // What a file drops is a loss in the plan, and needs no note as well.
    ...(declared ? [] : exposuresOf(before, shape)),
    ...lostGuards(shapes[0], shape).map(
      (name) => `the labels no longer define the middleware "${name}", which decides who gets in`,
    ),
  ]
  for (const message of messages) remarks.note('', message, '', { kind: 'middleware-ends' })
}
