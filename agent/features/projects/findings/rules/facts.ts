import type { Project } from '../../../../../providers/projects/model/project.ts'
import type { Cluster } from '../../../../../providers/projects/schedule/cluster.ts'
import type { ComparedBackup } from '../../../../../providers/projects/schedule/standby/newer-data.ts'
import type { ProjectStatus } from '../../../../../providers/projects/schedule/summary.ts'

/**
 * What the rules about one project get. Only the detail of a finding may quote a host's report or a project's files:
 * `findings/readers.ts` keeps it from those who may not read projects.
 */
export interface ProjectFacts {
  readonly project: Project
  readonly summary: ProjectStatus
  readonly cluster: Cluster
  /** The last backup on each target. They are looked up only while the holder of a pool is away. */
  readonly backups?: readonly ComparedBackup[]
}
