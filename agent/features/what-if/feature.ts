import type { Feature } from '../../contract/feature.ts'
import { whatIfCommand } from './command.ts'

/** Computes what the loss of a host or a zone would do. Each feature judges its own part, through `Host.forecasts`. */
export const WHAT_IF: Feature = {
  name: 'what-if',
  commands: [
    {
      group: 'Inspect',
      summary: 'Show what would stop or move if a host or a zone failed',
      build: whatIfCommand,
    },
  ],
  load: () => import('./part.ts'),
}
