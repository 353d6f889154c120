import type { Feature } from '../../contract/feature.ts'
import { DOCKER_CODES } from './codes.ts'
import { dockerCommand } from './command.ts'
import { missingEngine } from './findings.ts'
import { DOCKER_SETTINGS, type DockerConfig } from './settings.ts'
import { labelledContainers } from './unread.ts'

/** Containers as services, with restarts and run-once services. */
export const DOCKER: Feature<DockerConfig | null> = {
  name: 'docker',
  settings: DOCKER_SETTINGS,
  codes: DOCKER_CODES,
  examine: missingEngine,
  examineAsCaller: labelledContainers,
  commands: [
    { group: 'Services', summary: 'List the containers of a host and their services', build: dockerCommand },
  ],
  setup: {
    flags: [
      {
        name: 'docker',
        title: 'Docker',
        description: 'register the containers of this host; the agent gets the power of root',
      },
    ],
    load: () => import('./setup.ts'),
  },
  load: () => import('./part.ts'),
}
