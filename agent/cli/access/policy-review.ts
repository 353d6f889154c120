import { AccessError } from '../../security/access/errors.ts'
import { parseRules } from '../../security/access/rules/parse.ts'
import { policyWarnings } from '../../security/access/rules/warnings.ts'
import type { AnswerFields } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'

/** Warns on standard error of rules that do not do what they seem to. A token or a role has none. */
export function warnOfRules(io: CliIo, { Rules }: AnswerFields): void {
  for (const warning of ifReadable(Rules, policyWarnings) ?? []) io.note(`warning: ${warning}`)
}

/**
 * Asks before a policy loses all its rules: an empty text mostly comes from a program that failed.
 * @throws CliError `CLI_FAILED` unless a person at a terminal agrees
 */
export async function confirmEmptying(io: CliIo, before: AnswerFields, after: AnswerFields): Promise<void> {
  if (!isEmpty(after) || isEmpty(before)) return
  const policy = `the policy ${JSON.stringify(before.Name)}`
  if (await agrees(io, `The new text has no rules. Remove all rules of ${policy}? [y/N]`)) return
  throw new CliError(
    'CLI_FAILED',
    `the new text has no rules, so ${policy} stays as it is; --force removes all its rules`,
  )
}

function isEmpty({ Rules }: AnswerFields): boolean {
  return ifReadable(Rules, (text) => parseRules(text, ''))?.length === 0
}

/** Only the agent refuses a text, because it may be of a release that reads more. */
function ifReadable<T>(text: unknown, read: (text: string) => T): T | undefined {
  try {
    return typeof text === 'string' ? read(text) : undefined
  } catch (error) {
    if (error instanceof AccessError) return undefined
    throw error
  }
}

async function agrees(io: CliIo, question: string): Promise<boolean> {
  const { stdin } = io
  // With `--rules -` the input has ended already.
  if (!io.isTerminal || !('isTTY' in stdin && stdin.isTTY === true) || !stdin.readable) return false
  io.note(question)
  using lines = process.getBuiltinModule('node:readline').createInterface({ input: stdin })
  for await (const line of lines) return /^y(es)?$/i.test(line.trim())
  return false
}
