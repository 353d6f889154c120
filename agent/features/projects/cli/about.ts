import type { Command } from 'commander'
import { clientCommand } from '../../../cli/client-command.ts'
import { DETACH_OPTION, EXIT_CODES, JSON_OPTION } from './deploy-command.ts'
import { projectName } from './values.ts'

export const YES_OPTION = ['-y, --yes', 'do not ask first'] as const

/** A command about one project. Each example is what follows the verb. */
export function about(verb: string, description: string, ...examples: readonly string[]): Command {
  const sudo = verb === 'history' ? '' : 'sudo '
  const lines = examples.map((example) => `${sudo}constellation projects ${verb} ${example}`)
  return clientCommand(verb, description, lines)
    .summary(description.replace(/(?<=\.) .*/, ''))
    .argument('<project>', 'its name', projectName)
}

/** A command that changes the project, and watches until that is done. */
export function changing(verb: string, description: string, ...examples: readonly string[]): Command {
  return about(verb, `${description} ${EXIT_CODES}`, ...examples)
    .option(...DETACH_OPTION)
    .option(...JSON_OPTION)
}
