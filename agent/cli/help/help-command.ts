import type { Command } from 'commander'
import { clientCommand } from '../client-command.ts'
import { childOf, didYouMean } from '../command-tree.ts'
import { fullHelp } from './layout.ts'

const CONNECTION_TOPIC = 'connection'

/** Prints what `constellation help WORDS` asks for. @throws CommanderError if there is no such command */
export function showHelp(program: Command, words: readonly string[]): void {
  const path = words.filter((word) => !word.startsWith('-'))
  const isTopic = path.join(' ') === CONNECTION_TOPIC
  const command = isTopic ? connectionTopic(program) : path.reduce(subcommand, program)
  if (isTopic || words.includes('--all')) command.configureHelp({ formatHelp: fullHelp })
  command.outputHelp()
}

function subcommand(group: Command, name: string): Command {
  const topics = group.parent === null ? [CONNECTION_TOPIC] : []
  return (
    childOf(group, name) ?? group.error(`error: unknown command '${name}'${didYouMean(group, name, topics)}`)
  )
}

/** The topic is the help of a command that has only the options for the connection. */
function connectionTopic(program: Command): Command {
  return clientCommand(
    program.name(),
    'These options say which agent a command asks, and with which rights. An option overrides the variables, and those override the current context of `constellation context`. ' +
      'Without any of them a command asks the agent of this host. With sudo or --ssh it uses the unix socket of the agent, and needs no token.',
    [
      'sudo constellation status',
      'constellation status --ssh admin@n1',
      'constellation status --http-addr n1:8501 --ca-file ca.pem --token-file token',
    ],
  )
    .usage('COMMAND [options]')
    .helpOption(false)
    .configureOutput(program.configureOutput())
}
