import { Agent } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { HttpRequestError, httpRequest } from '../../../../runtime/http-request.ts'
import { msOf, parseRoutes, type Routes, type StaticConfig } from './configuration.ts'
import { refuse } from './exchange.ts'

/** The pause after a failed poll grows by the factor each time, and starts over once the last time has passed. */
const BACKOFF = { firstMs: 500, factor: 1.5, forgetMs: 30_000 }
/** How long Traefik needs to build its routers. */
const BUILD_MS = 10

/** Polls the HTTP provider for ever, and hands on each new document. A poll that fails changes nothing but the log. */
export async function pollProvider(
  { providers = {} }: StaticConfig,
  apply: (routes: Routes) => void,
  log: (line: string) => void,
): Promise<never> {
  const { endpoint = refuse('no HTTP provider'), pollInterval, pollTimeout, headers } = providers.http ?? {}
  const intervalMs = msOf(pollInterval, '5s')
  const given = Object.entries(headers ?? {}).map(([name, value]) => [name.toLowerCase(), value])
  const request = {
    headers: { 'user-agent': 'Go-http-client/1.1', ...Object.fromEntries(given) },
    timeoutMs: msOf(pollTimeout, '5s'),
    bytesMax: Infinity,
    connection: { agent: new Agent({ keepAlive: true }) },
  }
  const offer = throttled(apply, msOf(providers.providersThrottleDuration, '2s'))
  let [last, pauseMs, sinceMs] = ['', BACKOFF.firstMs, performance.now()]
  for (;;) {
    const askedMs = performance.now()
    try {
      const { status, text } = await httpRequest(endpoint, request)
      if (status !== 200)
        throw new HttpRequestError('HTTP_STATUS', `received non-ok response code: ${status}`)
      const isNew = text !== last
      last = text
      if (isNew) offer(parseRoutes(text))
      await sleep(Math.max(0, askedMs + intervalMs - performance.now()))
    } catch (error) {
      if (!(error instanceof HttpRequestError || error instanceof SyntaxError)) throw error
      log(`ERR Provider error: ${error.message}`)
      if (performance.now() - sinceMs >= BACKOFF.forgetMs)
        [pauseMs, sinceMs] = [BACKOFF.firstMs, performance.now()]
      await sleep(pauseMs * (0.5 + Math.random()))
      pauseMs *= BACKOFF.factor
    }
  }
}

/** Returns a function that applies a document at once, or after the pause that follows the one before. Only the latest waits. */
function throttled(apply: (routes: Routes) => void, pauseMs: number): (routes: Routes) => void {
  let waiting: Routes | null = null
  let freeAtMs = 0
  return (routes) => {
    if (waiting === null) {
      const startMs = Math.max(freeAtMs, performance.now())
      freeAtMs = startMs + pauseMs
      setTimeout(
        () => {
          apply(waiting as Routes)
          waiting = null
        },
        startMs + BUILD_MS - performance.now(),
      )
    }
    waiting = routes
  }
}
