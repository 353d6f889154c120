import { judgeRollback } from '../../../../providers/projects/data/changes/changes.ts'
import { projectOf } from '../../../../providers/projects/model/groups.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { versionOf } from '../../../../providers/projects/model/record.ts'
import type { ProjectStore } from '../../../../providers/projects/model/store.ts'
import type { Version } from '../../../../providers/projects/model/version.ts'
import { closedByRollback } from '../../../../providers/projects/schedule/guard-texts.ts'
import {
  type MountDetails,
  readMountDetails,
  withMountDetails,
} from '../../../../providers/projects/spec/mount-details.ts'
import { HttpError } from '../../../http/base/errors.ts'
import { refuseIf } from '../cluster/refusals.ts'
import { unconfirmedByRollback } from '../confirmed-writes/plan.ts'

/**
 * Returns the check that a rollback loses no data. Both versions' Compose files are read in advance, so that the check is synchronous and
 * can run in the commit. It throws ProjectError `PRJ_REFUSED`, or HttpError `PRJ_LOSSES` unless the losses are accepted.
 */
export async function prepareDataCheck(
  store: ProjectStore,
  planned: readonly Project[],
  acceptsLosses: boolean,
): Promise<(records: readonly Project[]) => void> {
  const switchesOf = (records: readonly Project[]) =>
    records.flatMap((next) => {
      const [old, to] = [store.projects.values.get(next.name), next.versions.at(-1)]
      const from = old && versionOf(old, old.current)
      // A rollback that also restores a snapshot is not checked for data loss, because it replaces the data on purpose.
      return old && from && to && next.move === null && to.number !== old.versions.at(-1)?.number
        ? { old, from, to }
        : []
    })
  const details = new Map<string, ReadonlyMap<string, MountDetails> | null>()
  for (const { old, from, to } of switchesOf(planned))
    for (const { bundle, shape } of [from, to].filter((each) => !details.has(each.bundle))) {
      const files = store.bundle(bundle)
      details.set(bundle, files && (await readMountDetails(files, projectOf(old), shape)))
    }
  return (records) => {
    const changes = switchesOf(records).map(({ old, from, to }) => {
      // Mount details are compared only if both versions' files could be read. With only one side, every mount would look changed.
      const isRead = [from, to].every(({ bundle }) => details.get(bundle))
      const shapeOf = ({ bundle, shape }: Version) =>
        isRead ? withMountDetails(shape, (service) => details.get(bundle)?.get(service)) : shape
      return judgeRollback(old, to, shapeOf)
    })
    refuseIf(changes.flatMap(({ refusals }) => refusals)[0] ?? null)
    const losses = new Set([
      ...changes.flatMap((each) => each.losses.map(({ message }) => message)),
      ...records.flatMap((each) => closedByRollback(each) ?? []),
      ...records.flatMap((each) => unconfirmedByRollback(each) ?? []),
    ])
    if (losses.size > 0 && !acceptsLosses)
      throw new HttpError<'PRJ_LOSSES'>(
        'PRJ_LOSSES',
        422,
        `after this rollback, ${[...losses].join('; ')}`,
        'confirm that with `sudo constellation projects rollback --yes` of 0.9.0 or later, or send acceptLosses',
      )
  }
}
