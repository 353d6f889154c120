import { randomBytes, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { messageOf } from '../../../runtime/errors.ts'
import type { ApiClient } from '../api-client.ts'
import { CliError } from '../errors.ts'

const METHODS = ['GET', 'PUT', 'POST', 'DELETE'] as const
const PASSED_HEADERS = [
  'accept',
  'accept-encoding',
  'content-length',
  'content-type',
  'if-none-match',
  'last-event-id',
  'x-consul-token',
]
/** Longer than any blocking query. The page has its own, shorter limits. */
const ANSWER_MS_MAX = 660_000
const CONNECTIONS_MAX = 128

/** The web UI of an agent on a port of this machine. */
export interface UiProxy extends Disposable {
  /** Whoever knows this address has the rights of the command. */
  readonly url: string
}

/**
 * Passes a browser's requests from loopback to the agent. Other users and web pages can reach that port too, so every path must begin with a
 * secret. A cookie would not do: browsers send it to all ports of a host.
 * @param port 0 for any free one
 * @throws CliError `CLI_FAILED` if it cannot listen
 */
export async function startUiProxy(api: ApiClient, port: number): Promise<UiProxy> {
  const prefix = `/${randomBytes(24).toString('base64url')}/`
  const server = createServer((request, response) => {
    if (isAllowed(request, prefix))
      void pass(api, request.url?.slice(prefix.length - 1) ?? '', request, response)
    else refuse(response, 403, 'Open the address that `constellation ui` has printed.')
  })
  server.maxConnections = CONNECTIONS_MAX
  await once(server.listen(port, '127.0.0.1'), 'listening').catch((error) => {
    throw new CliError('CLI_FAILED', `${messageOf(error)}; choose another --port, or leave it out`)
  })
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}ui`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
}

function isAllowed({ url = '', headers: { host = '', origin } }: IncomingMessage, prefix: string): boolean {
  const given = Buffer.from(url.padEnd(prefix.length)).subarray(0, prefix.length)
  return (
    timingSafeEqual(given, Buffer.from(prefix)) &&
    /^(127\.0\.0\.1|localhost)(:\d+)?$/.test(host) &&
    (origin === undefined || origin === `http://${host}`)
  )
}

async function pass(
  api: ApiClient,
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const method = METHODS.find((each) => each === request.method)
  if (method === undefined) return refuse(response, 405, `Use one of ${METHODS.join(', ')}.`)
  const closed = new AbortController()
  response.once('close', () => closed.abort())
  const names = PASSED_HEADERS.filter((name) => name in request.headers)
  try {
    const { status, body } = await api.stream(path, {
      method,
      headers: Object.fromEntries(names.map((name) => [name, String(request.headers[name])])),
      ...(method !== 'GET' && { body: { chunks: request } }),
      timeoutMs: ANSWER_MS_MAX,
      signal: closed.signal,
    })
    // A link to another site must not tell it the secret.
    response.writeHead(status, { ...body.headers, 'referrer-policy': 'same-origin' }).flushHeaders()
    await pipeline(body, response)
  } catch (error) {
    if (response.headersSent) response.destroy()
    else refuse(response, 502, messageOf(error))
  }
}

function refuse(response: ServerResponse, status: number, message: string): void {
  const headers = {
    'content-type': 'text/plain; charset=utf-8',
    'x-content-type-options': 'nosniff',
    connection: 'close',
  }
  response.writeHead(status, headers).end(`${message}\n`)
}
