import type { Command } from 'commander'
import { ADDRESS_VARIABLES, newCommand } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { hostsOfContext, LOCAL_CONTEXT, readContexts, writeContexts } from '../remote/contexts.ts'
import { formatSshHost, parseSshHosts } from '../remote/hosts.ts'
import { renderTable } from '../table.ts'

const ADD_EXAMPLE = 'constellation context add home ssh://admin@n1,n2,n3'

/** `constellation context`: names for the clusters that commands reach through ssh. */
export function contextCommand(io: CliIo): Command {
  return newCommand(
    'context',
    'Name the clusters that you manage through ssh, and choose the one that commands use.',
    [ADD_EXAMPLE, 'constellation status --context home'],
  )
    .addCommand(
      newCommand(
        'add',
        'Store the hosts of a cluster under a name, or replace them. The first context becomes the current one.',
        [ADD_EXAMPLE],
      )
        .argument('<name>', 'name of the context')
        .argument('<hosts>', '[USER@]HOST[:PORT], separated by commas, in the order in which they are tried')
        .action((name: string, hosts: string) => add(io, name, hosts)),
    )
    .addCommand(
      newCommand('use', 'Choose the context that commands use from now on.', [
        'constellation context use home',
      ])
        .argument('<context>', `its name, or ${LOCAL_CONTEXT} for the agent of this machine`)
        .action((name: string) => use(io, name)),
    )
    .addCommand(
      newCommand('list', 'List the contexts, and mark the current one.', ['constellation context list'])
        .option('--json', 'print JSON')
        .action((options: { readonly json?: boolean }) => list(io, options.json === true)),
      { isDefault: true },
    )
    .addCommand(
      newCommand('remove', 'Remove a context. Its cluster does not change.', [
        'constellation context remove home',
      ])
        .argument('<context>', 'its name')
        .action((name: string) => remove(io, name)),
    )
}

async function add(io: CliIo, name: string, given: string): Promise<void> {
  if (!/^\w[\w.-]{0,62}$/.test(name) || name === LOCAL_CONTEXT)
    throw new CliError(
      'CLI_USAGE',
      `the name of a context has up to 63 letters, digits, dots, - and _, and is not "${LOCAL_CONTEXT}"`,
    )
  const ssh = `ssh://${parseSshHosts(given, 'hosts').map(formatSshHost).join(',')}`
  const before = readContexts(io.env)
  const current = before.hosts.size === 0 ? name : before.current
  await writeContexts(io.env, { current, hosts: new Map(before.hosts).set(name, ssh) })
  io.print(`${before.hosts.has(name) ? 'replaced' : 'added'}: ${name} (${ssh})`)
  printCurrent(io, current)
}

async function use(io: CliIo, name: string): Promise<void> {
  const contexts = readContexts(io.env)
  hostsOfContext(contexts, name)
  await writeContexts(io.env, { ...contexts, current: name })
  printCurrent(io, name)
}

function list(io: CliIo, isJson: boolean): void {
  const { current, hosts } = readContexts(io.env)
  const all = [LOCAL_CONTEXT, ...hosts.keys()].map((name) => ({
    name,
    ssh: hosts.get(name) ?? null,
    isCurrent: name === current,
  }))
  const rows = all.map(({ name, ssh, isCurrent }) => [name, isCurrent ? '*' : '', ssh ?? 'this machine'])
  if (isJson) io.writeJson(all)
  else io.print(renderTable(['CONTEXT', 'CURRENT', 'HOSTS'], rows, ''))
  warnOfOverride(io)
}

async function remove(io: CliIo, name: string): Promise<void> {
  const before = readContexts(io.env)
  if (hostsOfContext(before, name) === null)
    throw new CliError('CLI_USAGE', `the context "${name}" is built in`)
  const current = before.current === name ? LOCAL_CONTEXT : before.current
  await writeContexts(io.env, {
    current,
    hosts: new Map(before.hosts.entries().filter(([each]) => each !== name)),
  })
  io.print(`removed: ${name}`)
  printCurrent(io, current)
}

function printCurrent(io: CliIo, current: string): void {
  io.print(`current context: ${current}`)
  warnOfOverride(io)
}

function warnOfOverride(io: CliIo): void {
  const variable = ['CONSTELLATION_SSH', 'CONSTELLATION_CONTEXT', ...ADDRESS_VARIABLES].find(
    (name) => io.env[name],
  )
  if (variable !== undefined) io.note(`warning: ${variable} is set, and overrides the current context`)
}
