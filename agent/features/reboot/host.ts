import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { outputOf } from '../../../runtime/program.ts'

const LOGIND = ['org.freedesktop.login1', '/org/freedesktop/login1', 'org.freedesktop.login1.Manager']
/** The answers of `systemctl is-system-running` on a host that stays up. Late in a shutdown it gives no answer. */
const STAYING = ['initializing', 'starting', 'running', 'degraded', 'maintenance']

/** Whether there is such a program, as a path or in one of the folders of `path`. */
export function hasProgram(program: string, path = '/usr/bin:/bin'): boolean {
  if (program === '' || program.includes('/')) return existsSync(program)
  return path.split(delimiter).some((folder) => existsSync(join(folder, program)))
}

/** Whether systemd shuts this host down or is about to. Commands such as `systemctl reboot` end before that happens. */
export async function isGoingDown(): Promise<boolean> {
  if (!existsSync('/run/systemd/system')) return false
  if (existsSync('/run/systemd/shutdown/scheduled')) return true
  // Programs such as unattended-upgrades delay a shutdown. Only logind knows of it meanwhile.
  if ((await outputOf('busctl', 'get-property', ...LOGIND, 'PreparingForShutdown')) === 'b true') return true
  return !STAYING.includes(await outputOf('systemctl', 'is-system-running'))
}
