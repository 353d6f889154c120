import type { Feature } from '../../contract/feature.ts'
import { PROJECTS_SETTINGS, type ProjectsOptions } from './settings.ts'

/** Compose projects that the cluster places, updates and moves, and their secrets. */
export const PROJECTS: Feature<ProjectsOptions> = {
  name: 'projects',
  settings: PROJECTS_SETTINGS,
  setup: {
    flags: [
      {
        name: 'projects',
        description:
          'run projects of "constellation deploy" here, with --docker; whoever may deploy is root here',
      },
    ],
    load: () => import('./setup.ts'),
  },
  load: () => import('./part.ts'),
}
