import type { Feature } from '../../contract/feature.ts'
import { composeCommand } from './command.ts'

/** What the agent would make of Compose files. */
export const COMPOSE: Feature = {
  name: 'compose',
  commands: [
    {
      group: 'Services',
      summary: 'Check Compose files, or make service files of them',
      build: composeCommand,
    },
  ],
}
