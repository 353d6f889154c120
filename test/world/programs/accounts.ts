/* The users and groups of a host, which are in its /etc/passwd and /etc/group, and the programs that deal with them. */

import type { User } from '../kernel/files.ts'
import type { Host } from '../kernel/host.ts'
import type { Process, ProcessOptions } from '../kernel/process.ts'

const NOT_FOUND = 127

function rowsOf(host: Host, table: 'passwd' | 'group'): string[][] {
  const lines = host.readFile(`/etc/${table}`).trim().split('\n')
  return lines.map((line) => line.split(':'))
}

/** Returns the ids that a new process of this user gets. */
export function userOf(host: Host, name: string): Required<User> {
  const [, , uid, gid] =
    rowsOf(host, 'passwd').find(([each]) => each === name) ?? host.world.refuse(`the unknown user ${name}`)
  const groups = rowsOf(host, 'group').filter(([, , , members = '']) => members.split(',').includes(name))
  return { uid: Number(uid), gid: Number(gid), groups: groups.map(([, , id]) => Number(id)) }
}

/** Adds a group without members, as the package of a program does. */
export function addGroup(host: Host, name: string, gid: number): void {
  host.writeFile('/etc/group', `${host.readFile('/etc/group')}${name}:x:${gid}:\n`)
}

/** Installs `getent`, `id`, `usermod`, `runuser` and `env`, each with the one form that the product uses. */
export function installAccounts(host: Host): void {
  const install = (
    path: string,
    form: RegExp,
    run: (found: readonly string[], process: Process) => number | Promise<number>,
  ): void =>
    host.install(path, async (args, process) => {
      const line = args.join(' ')
      return run(form.exec(line)?.slice(1) ?? host.world.refuse(`${path} ${line}`), process)
    })
  install('/usr/bin/getent', /^group (\d+)$/, ([gid], { stdout }) => {
    const row = rowsOf(host, 'group').find(([, , id]) => id === gid)
    if (row === undefined) return 2
    stdout.write(`${row.join(':')}\n`)
    return 0
  })
  install('/usr/bin/id', /^-G (\S+)$/, ([name = ''], { stdout }) => {
    const { gid, groups } = userOf(host, name)
    stdout.write(`${[gid, ...groups].join(' ')}\n`)
    return 0
  })
  install('/usr/sbin/usermod', /^--append --groups (\S+) (\S+)$/, ([group, user]) => {
    const lines = rowsOf(host, 'group').map(([name, password, gid, members]) =>
      [name, password, gid, name === group ? [members, user].filter(Boolean) : members].join(':'),
    )
    host.writeFile('/etc/group', `${lines.join('\n')}\n`)
    return 0
  })
  install('/usr/sbin/runuser', /^-u (\S+) -- /, ([name = ''], process) =>
    handOver(process, process.argv.slice(4), { env: process.env, user: userOf(host, name) }),
  )
  install('/usr/bin/env', /^-i /, (_, process) => {
    const words = process.argv.slice(2)
    const count = words.findIndex((word) => !word.includes('='))
    const env = Object.fromEntries(words.slice(0, count).map((word) => word.split(/=(.*)/s)))
    return handOver(process, words.slice(count), { env, user: process.files.user })
  })
}

/** Runs another program with the output of this process, and answers its exit code. */
async function handOver(process: Process, argv: readonly string[], options: ProcessOptions): Promise<number> {
  let child: Process
  try {
    child = process.host.spawn(argv, options)
  } catch {
    process.stderr.write(`${process.argv[0]}: '${argv[0]}': No such file or directory\n`)
    return NOT_FOUND
  }
  child.stdin.end()
  for (const name of ['stdout', 'stderr'] as const) child[name].pipe(process[name])
  return (await child.ended()).code ?? 1
}
