import { Command, CommanderError } from 'commander'
import { composeCommand } from '../features/compose/command.ts'
import { dockerCommand } from '../features/docker/command.ts'
import { notifyCommand } from '../features/notify/command.ts'
import { dnsCommand } from '../features/public-dns/command.ts'
import { rebootCommand } from '../features/reboot/command.ts'
import { traefikCommand } from '../features/traefik/command.ts'
import { VERSION } from '../version.ts'
import { stackLines } from '../visible-text.ts'
import { examplesText } from './client-command.ts'
import { childOf, didYouMean } from './command-tree.ts'
import { accessCommand } from './commands/access.ts'
import { agentCommand } from './commands/agent.ts'
import { auditCommand } from './commands/audit.ts'
import { completeCommand, completionCommand } from './commands/completion.ts'
import { configCommand } from './commands/config.ts'
import { cordonCommand, uncordonCommand } from './commands/cordon.ts'
import { debugCommand } from './commands/debug.ts'
import { devCommand } from './commands/dev.ts'
import { doctorCommand } from './commands/doctor.ts'
import { drainCommand } from './commands/drain.ts'
import { engineCommand } from './commands/engine.ts'
import { eventCommand } from './commands/event.ts'
import { eventsCommand } from './commands/events.ts'
import { initCommand } from './commands/init.ts'
import { inviteCommand } from './commands/invite.ts'
import { joinCommand } from './commands/join.ts'
import { keygenCommand } from './commands/keygen.ts'
import { keyringCommand } from './commands/keyring.ts'
import { kvCommand } from './commands/kv.ts'
import { leasesCommand } from './commands/leases.ts'
import { forceLeaveCommand, leaveCommand } from './commands/leave.ts'
import { lockCommand } from './commands/lock.ts'
import { logsCommand } from './commands/logs.ts'
import { maintCommand } from './commands/maint.ts'
import { manCommand } from './commands/man.ts'
import { membersCommand } from './commands/members.ts'
import { raftCommand } from './commands/raft.ts'
import { reloadCommand } from './commands/reload.ts'
import { resolveCommand } from './commands/resolve.ts'
import { revokeCommand } from './commands/revoke.ts'
import { rttCommand } from './commands/rtt.ts'
import { servicesCommand } from './commands/services.ts'
import { sessionCommand } from './commands/session.ts'
import { settingsCommand } from './commands/settings.ts'
import { snapshotCommand } from './commands/snapshot.ts'
import { statusCommand } from './commands/status.ts'
import { tlsCommand } from './commands/tls.ts'
import { txnCommand } from './commands/txn.ts'
import { validateCommand } from './commands/validate.ts'
import { versionCommand } from './commands/version.ts'
import { watchCommand } from './commands/watch.ts'
import { CliIo, type CliProcess } from './io.ts'

const EXIT_FAILED = 1
const EXIT_USAGE = 64

/**
 * Runs one command line (without the program's own name) and answers the exit code: 0 ok, 1 failed, 64 usage, 75 a lock that
 * somebody else holds, 78 bad configuration; `lock` answers the exit code of its command. Never throws and never ends the
 * process.
 */
export async function runCli(args: readonly string[], process: CliProcess): Promise<number> {
  const io = new CliIo(process)
  const program = buildProgram(io)
  try {
    await program.parseAsync(withoutHelpCommand(program, args), { from: 'user' })
    return io.exitCode
  } catch (error) {
    return report(error, io)
  }
}

/** The tree of all commands. */
export function buildProgram(io: CliIo): Command {
  const program = new Command('constellation')
    .description('A cluster agent: membership, key-value store, locks, service discovery and leases.')
    .version(VERSION, '--version', 'print the version')
    .addHelpText(
      'after',
      examplesText([
        'constellation dev                      # a cluster of three on this machine',
        'constellation agent --config /etc/constellation/constellation.yaml',
        'constellation kv put greeting hello',
      ]),
    )
    .addCommand(initCommand(io))
    .addCommand(joinCommand(io))
    .addCommand(inviteCommand(io))
    .addCommand(agentCommand(io))
    .addCommand(devCommand(io))
    .addCommand(statusCommand(io))
    .addCommand(doctorCommand(io))
    .addCommand(membersCommand(io))
    .addCommand(rttCommand(io))
    .addCommand(leaveCommand(io))
    .addCommand(forceLeaveCommand(io))
    .addCommand(cordonCommand(io))
    .addCommand(uncordonCommand(io))
    .addCommand(drainCommand(io))
    .addCommand(rebootCommand(io))
    .addCommand(notifyCommand(io))
    .addCommand(reloadCommand(io))
    .addCommand(logsCommand(io))
    .addCommand(debugCommand(io))
    .addCommand(eventsCommand(io))
    .addCommand(eventCommand(io))
    .addCommand(watchCommand(io))
    .addCommand(kvCommand(io))
    .addCommand(txnCommand(io))
    .addCommand(sessionCommand(io))
    .addCommand(lockCommand(io))
    .addCommand(servicesCommand(io))
    .addCommand(maintCommand(io))
    .addCommand(resolveCommand(io))
    .addCommand(dockerCommand(io))
    .addCommand(leasesCommand(io))
    .addCommand(raftCommand(io))
    .addCommand(engineCommand(io))
    .addCommand(snapshotCommand(io))
    .addCommand(traefikCommand(io))
    .addCommand(composeCommand(io))
    .addCommand(settingsCommand(io))
    .addCommand(configCommand(io))
    .addCommand(validateCommand(io))
    .addCommand(keygenCommand(io))
    .addCommand(keyringCommand(io))
    .addCommand(revokeCommand(io))
    .addCommand(tlsCommand(io))
    .addCommand(auditCommand(io))
    .addCommand(accessCommand(io))
    .addCommand(dnsCommand(io))
    .addCommand(versionCommand(io))
  program
    .addCommand(completionCommand(io))
    .addCommand(completeCommand(io, program), { hidden: true })
    .addCommand(manCommand(io, program))
  configure(program, io, [])
  return program
}

/** Turns `help kv put` into `kv put --help`. @throws CommanderError if there is no such command */
function withoutHelpCommand(program: Command, args: readonly string[]): readonly string[] {
  const [first, ...path] = args
  if (first !== 'help') return args
  let command = program
  for (const name of path) {
    if (name.startsWith('-')) continue
    const child = childOf(command, name)
    if (child === undefined) command.error(unknownCommand(command, name))
    else command = child
  }
  return [...path, '--help']
}

function unknownCommand(group: Command, name: string): string {
  return `error: unknown command '${name}'${didYouMean(group, name)}`
}

/** Where a group also works without a subcommand, commander takes a misspelt one for an argument. This finds that group. */
function groupWithUnknownWord(command: Command): Command | null {
  const group = command.commands.length > 0 ? command : command.parent
  const word = group?.args[0]
  if (group === null || word === undefined || word.startsWith('-') || childOf(group, word) !== undefined)
    return null
  return command.registeredArguments.length === 0 || didYouMean(group, word) !== '' ? group : null
}

/** Commander would end the process and print in its own way. This gives every command the behaviour of this program. */
function configure(command: Command, io: CliIo, parents: readonly string[]): void {
  const path = [...parents, command.name()]
  command
    .exitOverride()
    .helpCommand(false)
    .helpOption('-h, --help', 'show this help')
    .configureOutput({
      writeOut: (text) => io.write(text),
      writeErr: (text) => io.note(text.trimEnd().split('\n')),
      outputError: (text) => {
        const group = /^error: (too many arguments|unknown option)/.test(text)
          ? groupWithUnknownWord(command)
          : null
        group?.error(unknownCommand(group, group.args[0] ?? ''))
        const line = text
          .trim()
          .replace(/^error: /, '')
          .replace(/\s*\n\s*/g, ' ')
        io.note([`constellation: ${line}`, `See: ${path.join(' ')} --help`])
      },
    })
  for (const child of command.commands) configure(child, io, path)
}

function report(error: unknown, io: CliIo): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : EXIT_USAGE
  if (!(error instanceof Error)) {
    io.note(`constellation: ${String(error)}`)
    return EXIT_FAILED
  }
  // A configuration error has several lines, each of which begins with the place to change.
  if ('problems' in error && Array.isArray(error.problems)) {
    io.note(error.problems.map(String))
    return exitCodeOf(error)
  }
  // Errors with a code are expected, and their message is enough. Any other error is a defect, so its stack is printed.
  const [first = '', ...rest] = 'code' in error ? [error.message] : stackLines(error.stack ?? error.message)
  io.note([`constellation: ${first}`, ...rest])
  return exitCodeOf(error)
}

function exitCodeOf(error: Error): number {
  return 'exitCode' in error && typeof error.exitCode === 'number' ? error.exitCode : EXIT_FAILED
}
