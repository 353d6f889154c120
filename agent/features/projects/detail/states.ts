import type { ProjectsContext } from '../cluster/context.ts'
import type { ProjectSummary } from '../contract/answers.ts'
import { projectSummaries } from './whole-project.ts'

/** Asks the hosts how each project is doing, and returns the part of its summary that programs outside the cluster follow. */
export async function projectStates(
  context: ProjectsContext,
): Promise<readonly Pick<ProjectSummary, 'name' | 'state' | 'text' | 'version' | 'hosts'>[]> {
  const records = [...context.store.projects.values.values()]
  if (records.length === 0) return []
  const observation = await context.observe(records)
  return projectSummaries(context, { cluster: context.clusterOf(), mayBeStale: false, observation }).map(
    ({ name, state, text, version, hosts }) => ({ name, state, text, version, hosts }),
  )
}
