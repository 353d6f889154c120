import type { RoleChecks } from '../../../providers/roles/checks.ts'
import { roleWishOf } from '../../../providers/roles/wish.ts'
import type { Host } from '../../contract/host.ts'
import { explained, type Finding } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { finding } from './codes.ts'
import type { DatabaseReplication } from './replication.ts'

/** What is wrong with the databases of this node, and with the sets whose lease it holds. */
export function roleSource(
  { node, catalog }: Pick<Host, 'node' | 'catalog'>,
  checks: Pick<RoleChecks, 'refusals'>,
  replication: Pick<DatabaseReplication, 'problems'>,
): FindingSource {
  return {
    find: () => [
      ...[...catalog.local.record().services.values()].flatMap((instance) => {
        const { problems } = roleWishOf(instance)
        const texts = explained(`"${instance.id}" on ${node} has a tag that is ignored`, problems.join('; '))
        return problems.length === 0
          ? []
          : [finding('role-label', { node, service: instance.name, subject: instance.id, ...texts })]
      }),
      ...checks.refusals().map(({ service: { id, name }, why }) =>
        finding('role-login', {
          node,
          service: name,
          subject: id,
          ...explained(`${node} cannot ask "${id}" for its role`, why),
        }),
      ),
      ...movedFindings(replication.problems(), catalog.store),
      ...replication
        .problems()
        .filter(({ hasMoved }) => !hasMoved)
        .map(({ service, copy, text }) =>
          finding('replication-blocked', {
            node: null,
            service,
            subject: copy ?? service,
            ...explained(
              copy === null
                ? `the set of "${service}" needs you`
                : `"${copy}" is held back from the set of "${service}"`,
              text,
            ),
          }),
        ),
    ],
  }
}

function movedFindings(
  problems: ReturnType<DatabaseReplication['problems']>,
  catalog: Host['catalog']['store'],
): Finding[] {
  const moved = problems.filter(({ hasMoved }) => hasMoved)
  const lacksPrimary = (name: string): boolean =>
    !catalog.instances(name).some(({ node, service }) => node.alive && service.tags.includes('primary'))
  return [
    ...[...new Set(moved.map(({ service }) => service))].filter(lacksPrimary).map((service) =>
      finding('set-without-primary', {
        node: null,
        service,
        subject: service,
        seen: `the set of "${service}" has no primary, and members of it have moved`,
      }),
    ),
    ...moved.map(({ service, copy, text }) =>
      finding('member-moved', {
        node: null,
        service,
        subject: copy ?? service,
        ...explained(`"${copy}" of "${service}" has moved`, text),
      }),
    ),
  ]
}
