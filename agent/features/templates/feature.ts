import type { Feature } from '../../contract/feature.ts'
import { templateCommand } from './command.ts'

/** Files that a client writes from services, nodes, keys, leases and secrets. */
export const TEMPLATES: Feature = {
  name: 'templates',
  commands: [
    {
      group: 'Services',
      summary: 'Write a file from services and keys, and keep it current',
      build: templateCommand,
    },
  ],
  load: () => import('./part.ts'),
}
