import { type ByteKey, type Command, type CommandResult, keyToText } from '../../../consensus/client.ts'
import type { Caller } from '../../security/access/caller.ts'
import { RightsChanged } from '../../security/access/errors.ts'
import type { AuditLog } from '../../security/audit/audit-log.ts'
import { outcomeOf } from '../../security/audit/outcome.ts'
import { answerFor } from '../base/error-answers.ts'

/** Who sent a request, and from which address. */
export interface RequestSender {
  readonly caller: Caller
  readonly from: string
}

/** Adds the write of one key to the audit log when its proposal ends, before anybody who waits for it later. */
export function recordWrite(
  auditLog: AuditLog,
  { caller, from }: RequestSender,
  key: ByteKey,
  { type }: Command,
  proposal: Promise<CommandResult>,
): void {
  const add = (status: number, result?: CommandResult, code?: string): void =>
    auditLog.add(caller, from, {
      kind: 'write',
      method: 'PUT',
      path: `/v1/kv/${keyToText(key)}`,
      command: result && type,
      status,
      outcome: outcomeOf(status, result, code),
      index: result?.index ?? null,
    })
  proposal.then(
    (result) => add(result.error === undefined ? 200 : 500, result),
    (error) => {
      // The general server takes the request over, and records it.
      if (error instanceof RightsChanged) return
      const { status, code } = answerFor(error)
      add(status, undefined, code)
    },
  )
}
