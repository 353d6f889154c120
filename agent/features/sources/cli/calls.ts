import { fieldsOf, parseJson } from '../../../../runtime/json.ts'
import type { ApiClient, ApiRequest, ApiResponse } from '../../../cli/api-client.ts'
import { CliError } from '../../../cli/errors.ts'
import { noLeaderForChange, saysNoLeader } from '../../../cli/no-leader.ts'

export const FILES_PATH = '/api/v1/files'

export function pathOf(source: string, verb?: string): string {
  return `${FILES_PATH}/${encodeURIComponent(source)}${verb === undefined ? '' : `/${verb}`}`
}

/** The JSON answer to a request that must succeed; null for an empty one. @throws CliError as `refusalOf` and `send` */
export async function call<Answer>(api: ApiClient, path: string, request: ApiRequest = {}): Promise<Answer> {
  const response = await api.send(path, request)
  if (response.status !== 200 && response.status !== 202) throw refusalOf(api, response)
  return (response.body.length === 0 ? null : api.parse(response.body)) as Answer
}

/** What the agent says about a source is a whole sentence, and needs no status in front. `CLI_BUSY` if it may work later. */
export function refusalOf(api: ApiClient, response: Pick<ApiResponse, 'status' | 'body'>): CliError {
  const { code, message } = fieldsOf(fieldsOf(parseJson(response.body.toString())).error)
  if (response.status === 500 && saysNoLeader(response)) return noLeaderForChange('files')
  if (typeof message !== 'string' || !(response.status === 400 || String(code).startsWith('SRC_')))
    return api.refusal(response)
  return new CliError(code === 'SRC_BUSY' ? 'CLI_BUSY' : 'CLI_FAILED', message)
}
