import type { FeatureSettings } from '../../config/feature-settings.ts'
import { settingsOf } from '../../config/setting.ts'
import { path } from '../../config/values.ts'

/** How this host runs projects. `providers.docker.projects` says whether it does. */
export interface ProjectsOptions {
  /** Where the engine keeps the folders that Compose files name relative to themselves. */
  readonly dataDir: string
}

const setting = settingsOf((options: ProjectsOptions) => options)

const TABLE = {
  'projects.data_dir': setting(
    path(),
    '/var/lib/constellation-projects',
    'Where folders of projects lie, such as ./data of a Compose file. The engine creates them, and removing the agent leaves them.',
    'dataDir',
  ),
}

export const PROJECTS_SETTINGS: FeatureSettings<ProjectsOptions> = {
  table: TABLE,
  read: (given) => given.fields(TABLE),
}
