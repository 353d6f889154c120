/* Starts and signals the processes of containers, as runc does. */

import { constants } from 'node:os'
import type { Readable } from 'node:stream'
import type { User } from '../../kernel/files.ts'
import { type Host, PATH } from '../../kernel/host.ts'
import type { Ending, Process } from '../../kernel/process.ts'
import type { Container, Sandbox } from './container.ts'
import { Refusal } from './requests.ts'
import { lookAt } from './trees.ts'

/** A command for a container. What it leaves out is as for the first process. */
export interface Command {
  readonly Cmd: readonly string[]
  readonly Env?: readonly string[] | undefined
  readonly User?: string | undefined
  readonly WorkingDir?: string | undefined
}

/** Starts a process in a container. @throws Refusal if its program or its user is missing */
export function spawnIn(
  host: Host,
  { config, hostConfig }: Container,
  sandbox: Sandbox,
  command: Command,
): Process {
  const { mounts, stack, group } = sandbox
  const env: Record<string, string> = {
    PATH: `${PATH}:/sbin:/bin`,
    HOSTNAME: config.Hostname ?? '',
    HOME: '/',
  }
  for (const variable of [...(config.Env ?? []), ...(command.Env ?? [])]) {
    const [name = '', ...value] = variable.split('=')
    if (value.length === 0) delete env[name]
    else env[name] = value.join('=')
  }
  const user = userOf(sandbox, command.User || config.User || '0', hostConfig.GroupAdd ?? [])
  const cwd = command.WorkingDir || config.WorkingDir || '/'
  try {
    return host.spawn(command.Cmd, { env, cwd, user, mounts, stack, group })
  } catch {
    const [name = ''] = command.Cmd
    const why = name.includes('/')
      ? `stat ${name}: no such file or directory`
      : 'executable file not found in $PATH'
    throw new Refusal(
      400,
      `OCI runtime create failed: unable to start container process: exec: "${name}": ${why}: unknown`,
    )
  }
}

/** Carries what a client sends into the standard input of a process; without a client that is empty. */
export function feed(process: Process, input: Readable | null): void {
  const end = (): unknown => process.after(0, () => process.stdin.end())
  if (input === null) end()
  else input.on('data', (bytes) => process.after(0, () => process.stdin.write(bytes))).once('end', end)
}

/** The exit code that a shell would report. */
export function exitCodeOf({ code, signal }: Ending): number {
  return signal === null ? (code ?? 0) : 128 + constants.signals[signal]
}

/** Reads a signal such as `15`, `TERM` or `SIGTERM`. @throws Refusal */
export function signalOf(text: string): NodeJS.Signals {
  const found = Object.entries(constants.signals).find(([name, number]) =>
    [name, name.slice(3), String(number)].includes(text.toUpperCase()),
  )
  if (found === undefined) throw new Refusal(400, `Invalid signal: ${text}`)
  return found[0] as NodeJS.Signals
}

function userOf({ mounts }: Sandbox, text: string, groups: readonly string[]): User {
  const entryOf = (file: string, key: string): readonly string[] => {
    const lines = lookAt(mounts.files, `/etc/${file}`)?.content.toString().split('\n') ?? []
    const found = lines.map((line) => line.split(':')).find(([name, , id]) => name === key || id === key)
    if (found !== undefined || /^\d+$/.test(key)) return found ?? ['', '', key, '0']
    throw new Refusal(400, `unable to find user ${key}: no matching entries in ${file} file`)
  }
  const [user = '', group] = text.split(':')
  const [, , uid, gid] = entryOf('passwd', user)
  const idOf = (name: string): number => Number(entryOf('group', name)[2])
  return { uid: Number(uid), gid: group ? idOf(group) : Number(gid), groups: groups.map(idOf) }
}
