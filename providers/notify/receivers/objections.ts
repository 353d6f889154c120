import { fieldsOf, parseJson } from '../../../runtime/json.ts'

/** Why a heartbeat with this body in a 2xx did not count. The two texts are those of healthchecks.io. */
export function heartbeatObjection(body: string): string | undefined {
  if (body.startsWith('OK (not found)')) return 'it knows no such check: correct its URL'
  if (body.startsWith('OK (rate limited)'))
    return 'it ignored the heartbeat as one too many: raise notify.heartbeat.every'
  return statedFailure(body)
}

/** The same for a push or chat service. None of them answers with HTML, but a login page or a web client in its place does. */
export function serviceObjection(body: string): string | undefined {
  return /^\s*<(!doctype )?html/i.test(body) ? 'with a web page: check its URL' : statedFailure(body)
}

function statedFailure(body: string): string | undefined {
  return fieldsOf(parseJson(body)).ok === false ? 'its answer reports a failure: check its URL' : undefined
}
