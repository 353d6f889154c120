import { isSplit } from '../../model/groups.ts'
import { LABELS } from '../../project.ts'
import type { ProjectContainer } from '../containers.ts'
import type { CopyContext } from '../copy-context.ts'

/**
 * Tells whether the crash of a container that has been healthy fails the update in progress. It does not while the update may have
 * taken away a service that the container needs: until all services of the copy are healthy, and in a split project.
 */
export function failsUpdate({ project, headway }: CopyContext, { labels }: ProjectContainer): boolean {
  const { rollout } = project
  if (rollout?.step !== 'updating' || rollout.from === null) return false
  return headway.isProven === true && !isSplit(project) && Number(labels[LABELS.version]) === rollout.to
}
