import { fieldsOf, parseJson } from '../../runtime/json.ts'
import type { ApiClient } from './api-client.ts'

/**
 * Returns a warning for each project whose backups lie on a node. It is empty if the agent cannot or may not tell, because the command
 * that asks must work all the same.
 * @param node by default that of the agent
 */
export async function heldBackupLines(api: ApiClient, node?: string): Promise<readonly string[]> {
  const answer = await api.send('/api/v1/backups/held', { query: { node } }).catch(() => null)
  const { node: name, backups } = fieldsOf(answer?.status === 200 ? parseJson(answer.body.toString()) : null)
  return (Array.isArray(backups) ? backups : []).map((each) => {
    const { text, remedy } = fieldsOf(each)
    return `warning: ${name} holds ${text}${typeof remedy === 'string' ? `. To add a target elsewhere: ${remedy}` : ''}`
  })
}
