import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type OutgoingHttpHeaders, request } from 'node:http'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import type { Test } from 'tap'
import { until } from '../../until.ts'

/** Where visitors come in. The tests have a network namespace of their own, so the ports are free. */
export const ENTRANCE = { host: '127.0.0.1', port: 8000 }
const PROVIDER_PORT = 8001

/** Starts a Traefik that polls this URL, until the end of the test. */
export function startTraefik(t: Test, endpoint: string, ...flags: readonly string[]): void {
  const args = [
    `--entryPoints.web.address=${ENTRANCE.host}:${ENTRANCE.port}`,
    `--providers.http.endpoint=${endpoint}`,
    '--providers.http.pollInterval=50ms',
    '--providers.providersThrottleDuration=50ms',
    '--global.checkNewVersion=false',
  ]
  const child = spawn('traefik', [...args, ...flags], { stdio: 'ignore' })
  t.teardown(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit')
  })
}

/** Starts a Traefik. Returns a function that gives it a document and resolves when that is in use. */
export async function traefikWithDocuments(t: Test, ...flags: readonly string[]) {
  let [body, count] = ['{}', 0]
  const provider = createServer((_, response) => response.end(body)).listen(PROVIDER_PORT, '127.0.0.1')
  await once(provider, 'listening')
  t.teardown(() => void provider.close().closeAllConnections())
  startTraefik(t, `http://127.0.0.1:${PROVIDER_PORT}`, ...flags)
  return async (json: string, within = 30_000): Promise<void> => {
    const { http, tcp } = JSON.parse(json)
    const host = `document-${++count}`
    const routers = { ...http.routers, mark: { rule: `Host(\`${host}\`)`, service: 'noop@internal' } }
    body = JSON.stringify({ http: { ...http, routers }, tcp })
    await until(async () => (await visit({ host })).status === 418, {
      within,
      why: 'Traefik takes the document',
    })
  }
}

/** A request of a visitor. */
export interface Visit {
  /** Default `web`. */
  readonly host?: string
  readonly method?: string
  readonly path?: string
  readonly headers?: OutgoingHttpHeaders
  readonly body?: string | Readable
  /** Default 20,000. */
  readonly timeoutMs?: number
}

/** What a visitor got. Status 0: no answer in time. */
export interface Answer {
  readonly status: number
  readonly text: string
  readonly cookies: readonly string[]
}

/** Asks Traefik on a new connection. Never rejects. */
export function visit(asked: Visit = {}): Promise<Answer> {
  const { host = 'web', method = 'GET', path = '/', headers, body = '', timeoutMs = 20_000 } = asked
  const signal = AbortSignal.timeout(timeoutMs)
  return new Promise((resolve) => {
    const fail = (error: Error) => resolve({ status: 0, text: error.message, cookies: [] })
    const options = { ...ENTRANCE, method, path, headers: { ...headers, host }, agent: false, signal }
    const sent = request(options, (response) => {
      const { statusCode: status = 0, headers } = response
      text(response).then((text) => resolve({ status, text, cookies: headers['set-cookie'] ?? [] }), fail)
    }).on('error', fail)
    if (typeof body === 'string') sent.end(body)
    else body.pipe(sent)
  })
}

/** Sends 20 requests a second while `goesOn` says so for the next number, and does not wait for one before the next. */
export async function visits(
  goesOn: (at: number) => boolean,
  each: (at: number) => Visit = () => ({}),
): Promise<readonly Answer[]> {
  const answers: Promise<Answer>[] = []
  for (let at = 0; goesOn(at); at++) {
    answers.push(visit(each(at)))
    await delay(50)
  }
  return Promise.all(answers)
}

/** The statuses of the answers other than 200. */
export function failures(answers: readonly Answer[]): readonly number[] {
  return answers.map(({ status }) => status).filter((status) => status !== 200)
}
