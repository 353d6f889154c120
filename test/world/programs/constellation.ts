import { readFileSync } from 'node:fs'
import { runCli } from '../../../agent/run-cli.ts'
import type { Host } from '../kernel/host.ts'
import { userOf } from './accounts.ts'
import { installHelperTools, withHelpers } from './helpers/install.ts'
import { installRestic } from './restic/restic.ts'
import type { Systemd, Unit } from './systemd.ts'

const CONFIGURATION = readFileSync(new URL('../../../systemd/constellation.yaml', import.meta.url))
const USER = { uid: 999, gid: 999 }
const FOLDER = '/etc/constellation'
const CREDENTIALS = '/run/credentials/constellation.service'

/** Installs the product as its Debian package does. The program is the real one, run from source. */
export function installConstellation(host: Host, systemd: Systemd): Unit {
  host.install('/usr/bin/constellation', withHelpers(runCli))
  installHelperTools(host)
  installRestic(host)
  host.writeFile(
    '/etc/passwd',
    'root:x:0:0::/root:/bin/sh\nconstellation:x:999:999::/var/lib/constellation:/usr/sbin/nologin\n',
  )
  host.writeFile('/etc/group', 'root:x:0:\nconstellation:x:999:\n')
  host.writeFile(`${FOLDER}/constellation.yaml`, CONFIGURATION)
  Object.assign(host.makeFolder(FOLDER), { gid: USER.gid, mode: 0o750 })
  Object.assign(host.makeFolder('/var/lib/constellation'), USER, { mode: 0o700 })
  host.disk.sync()
  return systemd.add('constellation', {
    argv: ['/usr/bin/constellation', 'agent', '--config', `${FOLDER}/constellation.yaml`],
    properties: { User: 'constellation' },
    notifies: true,
    stopMs: 15_000,
    watchdogMs: 30_000,
    finalCodes: [78],
    atShutdown: { argv: ['constellation', '__hand-over'], withinMs: 300_000 },
    prepare() {
      Object.assign(host.makeFolder('/var/lib/constellation'), USER, { mode: 0o700 })
      Object.assign(host.makeFolder('/run/constellation'), USER, { mode: 0o750 })
      Object.assign(
        host.writeFile(`${CREDENTIALS}/cluster-key`, host.readFile(`${FOLDER}/cluster.key`), 0o400),
        USER,
      )
      const env = {
        BOOT_ID: host.readFile('/proc/sys/kernel/random/boot_id').trim(),
        CREDENTIALS_DIRECTORY: CREDENTIALS,
        STATE_DIRECTORY: '/var/lib/constellation',
        RUNTIME_DIRECTORY: '/run/constellation',
      }
      return { user: userOf(host, 'constellation'), env }
    },
  })
}
