import type { Feature } from '../../contract/feature.ts'
import { PROJECTS_SETTINGS, type ProjectsOptions } from './settings.ts'

/** Compose projects that the cluster places, updates and moves, and their secrets. */
export const PROJECTS: Feature<ProjectsOptions> = {
  name: 'projects',
  settings: PROJECTS_SETTINGS,
  load: () => import('./part.ts'),
}
