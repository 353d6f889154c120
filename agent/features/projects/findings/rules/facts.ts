import type { Project } from '../../../../../providers/projects/model/project.ts'
import type { Cluster } from '../../../../../providers/projects/schedule/cluster.ts'
import type { ComparedBackup } from '../../../../../providers/projects/schedule/standby/newer-data.ts'
import type { ProjectStatus } from '../../../../../providers/projects/schedule/summary.ts'
import type { Finding } from '../../../../findings/finding.ts'
import { type FindingDraft, findingAbout } from '../../cluster/named-findings.ts'

/* The pure rules that turn the records of a project into findings, one file for each topic. This file has their input, and `../project-findings.ts` applies them. */

/**
 * The input of each health rule about one project. A rule may quote a host's status report or a project's files only in the
 * `detail` of its finding, because `agent/findings/readers.ts` keeps that field from those who may not read projects.
 */
export interface ProjectFacts {
  readonly project: Project
  readonly summary: ProjectStatus
  readonly cluster: Cluster
  /** The project's last backup on each backup target. They are looked up only while the primary host of a project with a standby is away. */
  readonly backups?: readonly ComparedBackup[]
}

/** Makes a health finding about a project, which has at most one per code and host. It is about no host unless `details` names one. */
export function reportOn(
  project: Project,
  code: FindingDraft[0],
  details: Omit<FindingDraft[1], 'node'> & { readonly node?: string | null },
): Finding {
  return findingAbout(project, code, { node: null, subject: project.name, ...details })
}
