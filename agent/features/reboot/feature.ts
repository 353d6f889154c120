import type { Feature } from '../../contract/feature.ts'
import { REBOOT_CODES } from './codes.ts'
import { rebootCommand } from './command.ts'
import { drillCommand } from './drill/command.ts'
import { handOverCommand } from './shutdown/command.ts'

/** The reboot lock, which lets one host at a time go out of service, for a reboot or a drill, and the hand-over at a shutdown. */
export const REBOOT: Feature = {
  name: 'reboot',
  codes: REBOOT_CODES,
  commands: [
    {
      group: 'Nodes',
      summary: 'Reboot this host, one host of the cluster at a time',
      isDaily: true,
      build: rebootCommand,
    },
    { group: 'Nodes', summary: 'Take a host out for a while, and probe every route', build: drillCommand },
  ],
  extendCommands: (program, io) => void program.addCommand(handOverCommand(io), { hidden: true }),
  load: () => import('./part.ts'),
}
