import { httpRequest } from '../../../../runtime/http-request.ts'
import type { Forms } from '../forms.ts'

const [NO_ANSWER, REFUSED] = [7, 22]

/** `curl`, for a POST with a password and one header. */
export const CURL_FORMS: Forms = {
  async 'curl -sf -m SECONDS -u USER -d BODY -H HEADER URL'({ stdout }, seconds, user, body, header, url) {
    const headers = { authorization: `Basic ${btoa(user)}`, ...Object.fromEntries([header.split(': ')]) }
    const limits = { timeoutMs: 1000 * Number(seconds), bytesMax: 1 << 20 }
    const answer = await httpRequest(url, { method: 'POST', body, headers, ...limits }).catch(() => null)
    if (answer === null || answer.status >= 400) return answer === null ? NO_ANSWER : REFUSED
    stdout.write(answer.text)
    return 0
  },
}
