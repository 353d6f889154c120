/* What the product's helper containers take from their host: its own executable, a shell, tar and a few small programs. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { GUARD_ARGUMENT } from '../../../../providers/guard/invocation.ts'
import { runGuard } from '../../../../providers/guard/program.ts'
import { servePools } from '../../../../providers/pools/helper/serve.ts'
import { POOLS_ARGUMENT } from '../../../../providers/pools/invocation.ts'
import { MOVE_ARGUMENT } from '../../../../providers/projects/data/transfer/helper/invocation.ts'
import { serveMove } from '../../../../providers/projects/data/transfer/helper/serve.ts'
import { runTask } from '../../../../providers/restic/helper/tasks.ts'
import { BACKUPS_ARGUMENT } from '../../../../providers/restic/invocation.ts'
import type { Host } from '../../kernel/host.ts'
import type { Program } from '../../kernel/process.ts'
import { installForms } from '../forms.ts'
import { installPoolDrivers, POOL_FORMS } from '../pools/install.ts'
import { addFragments } from '../shell/fragments.ts'
import { BASIC_PROGRAMS } from '../tools/basic.ts'
import { CURL_FORMS } from '../tools/curl.ts'
import { MOUNT_FORMS } from '../tools/mounts.ts'

/** A server keeps its process alive. */
const forever = (): Promise<never> => new Promise(() => {})

/** By their first argument, the real programs that `agent/main.ts` runs instead of the command line. */
const HELPERS: Readonly<Record<string, Program>> = {
  [GUARD_ARGUMENT]: runGuard,
  [MOVE_ARGUMENT]: () => Promise.try(serveMove).then(forever),
  [POOLS_ARGUMENT]: ([folder = '']) => Promise.try(servePools, folder).then(forever),
  async [BACKUPS_ARGUMENT](args, { handlers }) {
    const code = await runTask(args)
    if (code === 0 && args[0] === 'serveStore') await once(handlers, 'SIGINT')
    return code === 0 && args[0] === 'serveTasks' ? await forever() : code
  },
}

/** Returns the product's executable, which is this command line unless its first argument names a helper. */
export function withHelpers(commandLine: Program): Program {
  return (args, process) => HELPERS[args[0] ?? '']?.(args.slice(1), process) ?? commandLine(args, process)
}

/** Installs the programs of a Debian host that the helpers and the users run. `/bin` leads to `/usr/bin`. */
export function installHelperTools(host: Host): void {
  host.files.create('/bin', 'link', 0o777, 'symlink').target = 'usr/bin'
  for (const [name, program] of Object.entries(BASIC_PROGRAMS)) host.install(`/usr/bin/${name}`, program)
  installForms(host, { ...POOL_FORMS, ...MOUNT_FORMS, ...CURL_FORMS })
  addFragments(host, {
    code: 'timeout 600 nice -n 19 du -skx /data; exit',
    run: async () => (await once(spawn('du', ['-skx', '/data'], { stdio: 'inherit' }), 'close'))[0],
  })
  addFragments(host, {
    code: 'set -- "$2" $(ip -o -4 address show to "$1") && ip address replace "$1" dev "$3"',
    async run({ process: { stack }, args: [first = '', second = ''] }) {
      const [address = '', prefix] = second.split('/')
      const device = stack.addresses.get(first.replace('/32', ''))?.device
      if (device === undefined) return 1
      stack.addresses.set(address, { device, prefix: Number(prefix) })
      return 0
    },
  })
  installPoolDrivers(host)
}
