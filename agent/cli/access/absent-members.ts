import type { ApiClient } from '../api-client.ts'
import { type AnswerFields, records } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { listed } from './calls.ts'
import { confirmEnabling } from './poll-warning.ts'

/** Says which members would miss that access control is switched on, and what follows from that; null if there are none. Never rejects. */
export async function absentMembers(api: ApiClient): Promise<string | null> {
  // Whatever fails here will also meet the switch, which then reports it.
  const nodes = records(await api.expectJson('/api/v1/nodes').catch(() => []))
  // A stopped agent has left the membership, but keeps its role.
  const names = nodes
    .filter(({ status, role }) => status === 'failed' || (status === 'left' && role !== 'none'))
    .map(({ name }) => name)
  if (names.length === 0) return null
  return `the agent on ${names.join(', ')} cannot be reached, and would stay open to everybody until it hears from another member`
}

/** Asks a person before access control is switched on without some members, and refuses a script. @throws CliError `CLI_FAILED` */
export async function requireAllMembers(
  api: ApiClient,
  io: CliIo,
  { force }: { readonly force?: boolean },
): Promise<void> {
  const problem = await absentMembers(api)
  if (problem === null) return
  if (force !== true && !io.isAttended)
    throw new CliError(
      'CLI_FAILED',
      `access control stays off, because ${problem}; bring it back or \`constellation forget\` it, or set access.required there and add --force`,
    )
  io.note(`warning: ${problem}, unless it has access.required`)
  if (force !== true) await confirmEnabling(io)
}

/** Names the members that have not confirmed that access control is on, given an answer with the field `pending`. */
export function unconfirmedNotes({ pending }: AnswerFields): readonly string[] {
  const nodes = listed(pending)
  if (nodes === '') return []
  return [
    `warning: these nodes have not confirmed it, and may be open to everybody until they reach another member: ${nodes}`,
  ]
}
