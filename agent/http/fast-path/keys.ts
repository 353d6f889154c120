import type { ByteKey, KvEntry, StateView } from '../../../consensus/client.ts'
import { refused } from '../base/errors.ts'
import { LEADER_WAIT_MS } from '../base/leader-call.ts'
import { percentDecode, textKey } from '../base/raw-path.ts'
import type { HttpContext } from '../collaborators.ts'
import { requireDatacenter } from '../consul/params.ts'
import { putCommand } from '../consul/store/kv.ts'
import { keyQuery } from '../consul/store/kv-reads.ts'
import { queryDecisions } from '../reads/decision-reads.ts'
import { kvJson } from '../reads/kv-entry.ts'
import { type ReadOptions, readHeaderLines, readOptions } from '../reads/read-options.ts'
import { FAST_PATH_BYTES_MAX, type FastPathClient } from './connection.ts'
import { type RequestSender, recordWrite } from './recorded.ts'
import type { PlainRequest } from './request.ts'

/** An answer without the headers that all have. `headers`: whole lines. `body`: one character for each byte. */
export interface KeyAnswer {
  readonly status: number
  readonly headers: string
  readonly body: string
}

const JSON_TYPE = 'content-type: application/json\r\n'
const RAW_TYPE = 'content-type: text/plain\r\ncontent-security-policy: sandbox\r\n'

/**
 * Reads or writes one key. Null leaves the request to the general server, which alone words refusals. A write is never left to it
 * once it may be in the log.
 * @throws HttpError, ConsensusError, ClientGoneError, RightsChanged, always as a rejection
 */
export function answerKey(
  context: HttpContext,
  request: PlainRequest,
  body: Buffer,
  client: FastPathClient,
  sender: RequestSender,
): Promise<KeyAnswer | null> | null {
  if (!context.hosts.has(request.host) || body.length > context.config.kv.valueBytesMax) return null
  try {
    requireDatacenter(request.query.dc ?? '')
    const key = percentDecode(request.tail)
    const right = request.method === 'GET' ? 'key:read' : 'key:write'
    const may = (): boolean => context.access.identify(request.secret, client.socket).may(right, key)
    if (!sender.caller.may(right, key)) return null
    if (request.method === 'GET')
      return read(context, key, readOptions(request), 'raw' in request.query, client, may)
    const command = putCommand({ query: request.query, originalUrl: '' }, key, body)
    // The general server looks up the node of a session.
    if ('session' in command && !sender.caller.may('session:write')) return null
    const isRecorded = context.auditLog.covers(sender.caller)
    if (isRecorded && context.auditLog.whyNoWrites() !== null) return null
    const guard = context.access.guard(request.secret, client.socket)
    const proposal = context.quota.propose(command, { signal: client.gone, timeoutMs: LEADER_WAIT_MS, guard })
    if (isRecorded) recordWrite(context.auditLog, sender, key, command, proposal)
    return proposal.then((result) => {
      if (result.error !== undefined) throw refused(result.error)
      return { status: 200, headers: JSON_TYPE, body: String(result.ok) }
    })
  } catch {
    return null
  }
}

async function read(
  context: HttpContext,
  key: ByteKey,
  options: ReadOptions,
  isRaw: boolean,
  { gone }: FastPathClient,
  may: () => boolean,
): Promise<KeyAnswer | null> {
  const entryOf = (view: StateView): KvEntry | undefined => view.kvGet(key)
  const blocks = options.index > 0
  // Otherwise the query would wait here first, and then again in the general server.
  if (blocks && isLarge(entryOf((await context.consensus.read('stale')).view))) return null
  const found = await queryDecisions(context, options, keyQuery(key, entryOf), gone, may)
  const entry = found.body
  if (isLarge(entry) || !may()) return null
  const headers = readHeaderLines(found)
  if (entry === undefined) return { status: 404, headers, body: '' }
  if (isRaw)
    return { status: 200, headers: headers + RAW_TYPE, body: Buffer.from(entry.value).toString('latin1') }
  return { status: 200, headers: headers + JSON_TYPE, body: textKey(JSON.stringify([kvJson(entry)])) }
}

function isLarge(entry: KvEntry | undefined): boolean {
  return entry !== undefined && entry.value.length > FAST_PATH_BYTES_MAX
}
