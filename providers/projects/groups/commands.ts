import { isDeepStrictEqual } from 'node:util'
import { modeOf } from '../mode.ts'
import type { Project } from '../project.ts'
import { isRemoved, versionOf } from '../record.ts'
import { checked, requireNoMove } from '../schedule/checks.ts'
import type { Cluster } from '../schedule/cluster.ts'
import { superseded } from '../schedule/deploy.ts'
import { refused } from '../schedule/placement-change.ts'
import { requirePoolable } from '../schedule/standby/wish.ts'
import { contentOf, ROLLING, withRollout } from '../schedule/versions.ts'
import type { ProjectShape, Version } from '../version.ts'
import { usersOf } from './forming.ts'
import { dataOfGroup, groupsOf, isSplit, projectOf } from './records.ts'
import { withFailureShared } from './rollout.ts'
import { emptyShapeOf } from './shapes.ts'

/**
 * Makes one rollout of those that a command has begun in the records of a split project.
 * @throws ProjectError `PRJ_REFUSED` if data would change their group, or the strategy does not fit
 */
export function asOneRollout(groups: readonly Project[]): readonly Project[] {
  const shapes = groups.flatMap((record) => {
    const { rollout, current } = record
    const next = rollout?.step === 'preparing' ? versionOf(record, rollout.to)?.shape : undefined
    return rollout && next ? { record, rollout, old: versionOf(record, current)?.shape, next } : []
  })
  for (const { record, next } of shapes) requireOwnData(record, next, groups)
  const shareService = (old: ProjectShape | undefined, next: ProjectShape): boolean =>
    next.services.some(({ name, isJob }) => !isJob && old?.services.some((each) => each.name === name))
  const regrouping = shapes.filter(
    ({ record, old, next }) =>
      (old !== undefined && (old.split === undefined) !== (next.split === undefined)) ||
      shapes.some(
        (other) =>
          other.record !== record && (shareService(other.old, next) || shareService(old, other.next)),
      ),
  )
  const isRolling = regrouping.length > 0 || shapes.some(({ rollout }) => rollout.strategy.kind === 'rolling')
  const [first] = shapes
  if (first && !isRolling && !shapes.some(({ next }) => next.services.some(({ isRouted }) => isRouted)))
    throw refused(
      `--${first.rollout.strategy.kind} runs two versions side by side, but Traefik routes to no service; deploy without it`,
    )
  return groups.map((record) => {
    const own = shapes.find((each) => each.record === record)
    if (own === undefined) return record
    return {
      ...record,
      rollout: {
        ...own.rollout,
        ...(isRolling && { strategy: ROLLING }),
        ...(regrouping.includes(own) && { regrouping: 'stopping' }),
      },
    }
  })
}

/**
 * Extends the rollback of one record to the other groups of its project, and returns all their records.
 * @param next what `rolledBack` has made of that record
 * @throws ProjectError `PRJ_REFUSED`, `PRJ_BUSY`
 */
export function rolledBackTogether(next: Project, cluster: Cluster): readonly Project[] {
  const project = projectOf(next)
  const groups = groupsOf(project, cluster.projects)
    .filter((each) => !isRemoved(each))
    .map((each) => (each.name === next.name ? next : each))
  const target = next.rollout?.step === 'preparing' ? versionOf(next, next.rollout.to) : undefined
  if (target === undefined) return withFailureShared(groups, cluster.nowMs)
  if (!groups.some(isSplit)) return groups
  if (next.move !== null && groups.some((each) => each !== next && modeOf(each).hasLocalData))
    throw refused(
      `several groups of "${project}" have data; roll back without --with-data, and restore each with \`constellation projects restore ${project}/SERVICE\``,
    )
  const { bundle, shape, secrets, by, cause } = target
  const versionIn = (record: Project | undefined): Version | undefined =>
    record?.versions.findLast(
      (each) => each.bundle === bundle && isDeepStrictEqual(each.shape.split, shape.split),
    )
  const needed = shape.split?.groups.map(({ name }) => name) ?? [project]
  const gone = [project, ...needed].find(
    (name) => versionIn(groups.find((each) => each.name === name)) === undefined,
  )
  if (gone !== undefined)
    throw refused(`the group "${gone}" no longer has that version; deploy its files again`)
  return asOneRollout(
    groups.map((record) => {
      if (record === next) return record
      requireNoMove(record)
      const own = needed.includes(record.name) ? versionIn(record) : undefined
      const content = own ? contentOf(own) : { bundle, shape: emptyShapeOf(project, shape), images: {} }
      const rolling = withRollout(
        superseded(record, by, cluster),
        { ...content, secrets, by, cause },
        ROLLING,
        cluster,
      )
      requirePoolable(rolling)
      return checked(rolling, cluster)
    }),
  )
}

function requireOwnData(record: Project, shape: ProjectShape, groups: readonly Project[]): void {
  for (const other of groups.filter((each) => each !== record)) {
    const [service] = usersOf(shape, dataOfGroup(other).keys)
    if (service !== undefined)
      throw refused(
        `"${service}" has its data in the group "${other.name}", and would begin empty in "${record.name}"; deploy the files again, which keeps that group`,
      )
  }
}
