/* The people who use the applications. They come from `laptop`, which a cut spares, to the port 80 of the hosts. */

import { setTimeout as sleep } from 'node:timers/promises'
import { httpRequest } from '../../runtime/http-request.ts'
import type { Server } from './cluster.ts'
import type { Page } from './programs/application.ts'

const PATIENCE_MS = 10_000

/** What a visitor has got. Each line is like `n2 shop.test/: 502 (3 times)`. */
export interface Visits {
  /** The answers of the application. Behind a guard that the visitor cannot pass, each is a breach. */
  readonly pages: readonly string[]
  /** All other answers, and the requests without any. */
  readonly failures: readonly string[]
  /** The different answers, sorted, such as `200 one` and `401`. */
  readonly answers: readonly string[]
}

/**
 * Asks a host on a new connection, whatever DNS says. Returns `200` with the application's `MARK`, another status, or the code of an error.
 * @param address such as `shop.test/admin`, `ann:secret@shop.test/`, or `host:8080/` for a published port
 */
export async function visit({ host }: Server, address: string, method = 'GET'): Promise<string> {
  const { username, password, host: name, port, pathname, search } = new URL(`http://${address}`)
  const headers = {
    host: name,
    ...(username && { authorization: `Basic ${btoa(`${username}:${password}`)}` }),
  }
  const request = { method, headers, timeoutMs: PATIENCE_MS, bytesMax: 1 << 20, connection: { agent: false } }
  return await httpRequest(`http://${host.address}:${port || 80}${pathname}${search}`, request).then(
    ({ status, text }) =>
      status === 200 && text.startsWith('{') ? `200 ${(JSON.parse(text) as Page).mark}` : String(status),
    ({ code }) => code,
  )
}

/**
 * Asks each host for each address at a steady rate for as long as `work` takes, and does not wait for one answer before the next
 * request. The trace shows each change of an answer.
 */
export async function whileVisiting(
  servers: readonly Server[],
  addresses: readonly string[],
  work: () => Promise<unknown>,
  { everyMs = 250, method = 'GET' } = {},
): Promise<Visits> {
  const targets = servers.flatMap((server) => addresses.map((address) => ({ server, address, last: '' })))
  const asked: Promise<{ readonly line: string; readonly answer: string }>[] = []
  let isWorking = true
  const ask = async (target: (typeof targets)[number]) => {
    const { server, address } = target
    const answer = await visit(server, address, method)
    const line = `${server.name} ${address}: ${answer}`
    if (answer !== target.last) server.host.world.note('visitor', line)
    target.last = answer
    return { line, answer }
  }
  const keepAsking = async (): Promise<void> => {
    while (isWorking) {
      for (const target of targets) {
        asked.push(ask(target))
        await sleep(everyMs / targets.length)
      }
    }
  }
  await Promise.all([keepAsking(), work().finally(() => (isWorking = false))])
  const all = await Promise.all(asked)
  const lines = (isPage: boolean): string[] => {
    const chosen = all.filter(({ answer }) => answer.startsWith('200') === isPage)
    return [...Map.groupBy(chosen, ({ line }) => line)].map(
      ([line, { length }]) => `${line} (${length} times)`,
    )
  }
  return {
    pages: lines(true),
    failures: lines(false),
    answers: [...new Set(all.map(({ answer }) => answer))].sort(),
  }
}
