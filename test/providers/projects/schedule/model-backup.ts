import type { RestoreCommand } from '../../../../providers/projects/backups/restore/command.ts'
import { pathInPool } from '../../../../providers/projects/data/standby/layout.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { versionOf } from '../../../../providers/projects/model/record.ts'
import type { Version } from '../../../../providers/projects/model/version.ts'
import { contentOf } from '../../../../providers/projects/schedule/versions.ts'

export type ModelBackup = Omit<RestoreCommand, 'id'>

/** Returns the command that restores a project as it is now. @param copy as `BackupTask.copy` */
export function backupOf(project: Project, copy = ''): ModelBackup {
  const { name, placement, healthyWithinMs, homes, standby, current } = project
  const version = versionOf(project, current) as Version
  const keys = Object.keys(homes[0]?.places ?? {})
  const items = keys.map((key) => ({ key, path: pathInPool(key), isFile: false, isExcluded: false }))
  const target = { address: '/mnt/nas', secret: null, hostKey: null, password: 'p' }
  return {
    ...{ name, by: 'ann', content: contentOf(version), avoids: [], poolHosts: ['n1', 'n2', 'n3'] },
    backup: { id: `b${current}`, atMs: 0, snapshot: 's', bytes: 1, repository: name, target, copy },
    saved: {
      node: homes[0]?.node ?? 'n1',
      placement,
      healthyWithinMs,
      items,
      standby: standby ? { takeover: standby.takeover } : null,
    },
  }
}
