import type { Feature } from '../../contract/feature.ts'
import { extendSnapshotCommand } from './cli/backups/cluster-commands.ts'
import { deployCommand } from './cli/deploy/deploy-command.ts'
import { projectsCommand } from './cli/projects-command.ts'
import { secretsCommand } from './cli/secrets/secrets-command.ts'
import { PROJECT_CODES } from './findings/codes.ts'
import { PROJECTS_SETTINGS, type ProjectsOptions } from './settings.ts'

/** Compose projects that the cluster places, updates and moves, and their secrets. */
export const PROJECTS: Feature<ProjectsOptions> = {
  name: 'projects',
  settings: PROJECTS_SETTINGS,
  codes: PROJECT_CODES,
  commands: [
    {
      group: 'Projects',
      summary: 'Run a Compose project on the cluster, or update it',
      isDaily: true,
      build: deployCommand,
    },
    {
      group: 'Projects',
      summary: 'Show projects and logs; roll back, back up, restore and move',
      isDaily: true,
      build: projectsCommand,
    },
    {
      group: 'Projects',
      summary: 'Keep passwords and keys for projects',
      isDaily: true,
      build: secretsCommand,
    },
  ],
  extendCommands: extendSnapshotCommand,
  setup: {
    flags: [
      {
        name: 'projects',
        title: 'projects',
        description:
          'run projects of "constellation deploy" here, with --docker; whoever may deploy is root here',
      },
    ],
    load: () => import('./setup.ts'),
  },
  load: () => import('./part.ts'),
}
