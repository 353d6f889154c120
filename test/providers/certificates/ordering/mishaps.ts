import { HttpRequestError } from '../../../../runtime/http-request.ts'
import {
  badGateway,
  down,
  type FakeCa,
  type Fault,
  lostAnswer,
  lostRequest,
  refusal,
} from '../acme/fake-ca/fake-ca.ts'
import type { World } from './world.ts'

/** All that can happen to one request, or to the holder while it waits for the answer. */
export function mishapsOf(world: World): Readonly<Record<string, Fault>> {
  const after = (ms: number) => new Promise<void>((resolve) => world.clock.after(ms, resolve))
  const never = () => new Promise<never>(() => {})
  const served =
    (then: Fault): Fault =>
    (serve, asked) => {
      const response = serve()
      return then(() => response, asked)
    }
  const dying: Fault = () => {
    world.kill()
    return never()
  }
  const paused =
    (ms: number): Fault =>
    async (serve) => {
      world.depose(ms + 5000)
      await after(ms)
      return serve()
    }
  return {
    'no connection': down,
    'a lost request': lostRequest,
    'a lost answer': lostAnswer,
    'a 502 after the effect': badGateway,
    'a 500 before the effect': refusal(500, 'serverInternal'),
    'a 500 after the effect': served(refusal(500, 'serverInternal')),
    'half an answer': (serve) => ({ ...serve(), text: '{"sta' }),
    'an answer that never comes': served(never),
    'a request that arrives after its connection broke': (serve) => {
      world.clock.after(1500, serve)
      throw new HttpRequestError('ECONNRESET', 'the connection was closed')
    },
    'a refused nonce': refusal(400, 'badNonce'),
    'a 429': refusal(429, 'rateLimited', 90),
    'a 503 with a pause': refusal(503, 'serverInternal', 90),
    'a 403 of a firewall': () => ({ status: 403, headers: {}, text: '<h1>Blocked</h1>' }),
    'a 404 of a replica that lags': refusal(404, 'malformed'),
    'death before the request': dying,
    'death before the answer': served(dying),
    'death with the request on its way': (serve, asked) => {
      world.clock.after(4500, serve)
      return dying(serve, asked)
    },
    'a short pause before the request': paused(1100),
    'a long pause before the request': paused(20_000),
    'a short pause before the answer': served(paused(1100)),
    'a long pause before the answer': served(paused(20_000)),
  }
}

/** The steps that were asked for again before the pause was over that the CA had asked for with an error. */
export function impatienceAt({ requests }: FakeCa): readonly string[] {
  return requests
    .filter(({ status, retryAfterS, at, url }, i) => {
      if ((status ?? 0) < 400 || retryAfterS === null) return false
      return requests
        .slice(i + 1)
        .some((next) => next.url === url && next.at > at && next.at < at + retryAfterS * 1000)
    })
    .map(({ step }) => step)
}
