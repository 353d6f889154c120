import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { until } from '../../until.ts'
import { attemptsFrom } from '../truth/attempts.ts'

/** The time between two GET requests. */
export const EVERY_MS = 50
/** The visitor gives up on a request after this time. */
export const TIMEOUT_MS = 2000
/** More than two hours of requests. */
const KEPT_MAX = 200_000

/** Milliseconds on a monotonic clock that all processes of this machine share. */
export function nowMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000
}

/** One request. Its times are those of {@link nowMs}. */
export interface Visit {
  readonly method: 'GET' | 'POST'
  /** The host name that was asked for. */
  readonly name: string
  /** Counts the requests with this method and name. */
  readonly number: number
  readonly at: number
  readonly connectedAt: number | null
  readonly endedAt: number
  /** The status of the answer, `timeout`, or the code of the error. For a GET request, only `200` is a success. */
  readonly result: string
}

/** What a visitor sends. `NUMBER` in a path or in the body of a POST request stands for {@link Visit.number}. */
export interface Requests {
  readonly paths: Readonly<Record<Visit['method'], string>>
  readonly body: string
  readonly headers?: Readonly<Record<string, string>>
}

const ORDERS: Requests = { paths: { GET: '/visit-NUMBER', POST: '/visit-NUMBER' }, body: 'order=1' }

/** What the GET requests of a period have met. */
export interface Outage {
  readonly asked: number
  readonly failed: number
  /** From the start of the first request that failed to the start of the last. */
  readonly spanMs: number
  /** The longest time in which the address accepted no connection. */
  readonly silenceMs: number
  /** How many failed in each way. */
  readonly results: Readonly<Record<string, number>>
}

/** Asks for a site 20 times a second with GET and 5 times with POST, each time on a new connection. */
export class Visitor {
  /** The GET requests for the site, in the order of their ends. */
  readonly #visits: Visit[] = []
  readonly #posts: Visit[] = []
  readonly #routes = new Map<string, number>()
  readonly #child: ChildProcessByStdio<Writable, Readable, null>

  /** @param enter the words that run a program in the visitor's network namespace */
  constructor(enter: readonly string[], address: string, site: string, requests = ORDERS) {
    const [program = '', ...words] = enter
    const command = [
      process.execPath,
      join(import.meta.dirname, 'visit.ts'),
      address,
      site,
      JSON.stringify(requests),
    ]
    // Linux may share the processors out by session, and the visitor must not wait for what the lab does.
    this.#child = spawn(program, [...words, ...command], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    })
    this.#child.stdin.on('error', () => {})
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      const visit: Visit = JSON.parse(line)
      if (visit.name !== site) this.#routes.set(visit.name, visit.endedAt)
      else if (visit.method === 'GET') this.#visits.push(visit)
      else this.#posts.push(visit)
      if (visit.name === site && visit.method === 'GET')
        attemptsFrom(enter).notify({
          ...visit,
          site,
          address,
          failure: visit.result === '200' ? null : visit.result,
        })
      for (const kept of [this.#visits, this.#posts]) if (kept.length > KEPT_MAX) kept.splice(0, KEPT_MAX / 2)
    })
  }

  /** The GET requests that began in this period and have ended, in the order of their starts. */
  between(from: number, to = Number.POSITIVE_INFINITY): Visit[] {
    const first = this.#visits.findLastIndex(({ endedAt }) => endedAt < from) + 1
    return this.#visits
      .slice(first)
      .filter(({ at }) => at >= from && at <= to)
      .sort((a, b) => a.at - b.at)
  }

  /** The POST requests that have failed, from this time on. */
  failedPostsSince(from: number): Visit[] {
    return this.#posts.filter(({ at, result }) => at >= from && !result.startsWith('2'))
  }

  /** The POST requests that have succeeded. */
  acknowledgedPosts(): Visit[] {
    return this.#posts.filter(({ result }) => result.startsWith('2'))
  }

  /** Waits until all requests of `forMs` have succeeded, and no later one has failed. They all begin after this call. */
  async served(forMs: number, within = 60_000): Promise<void> {
    const since = nowMs()
    await until(() => servedForMs(this.between(since)) >= forMs, {
      within,
      why: () => ['the visitor is served', outageOf(this.between(nowMs() - 5000))],
    })
  }

  /** Waits for the end of all requests that began between `from` and now, and sums them up. */
  async outageSince(from: number): Promise<Outage> {
    const to = nowMs()
    const haveEnded = (): boolean => {
      const visits = this.between(from - 2 * TIMEOUT_MS)
      const next = visits.findIndex(({ at }) => at > to)
      return next >= 0 && visits[next]?.number === (visits[0]?.number ?? 0) + next
    }
    await until(haveEnded, { why: 'the requests of the visitor end' })
    return outageOf(this.between(from, to))
  }

  /** Waits for the end of all GET and POST requests that began between `from` and now, and returns them. The visitor must not rest. */
  async allSince(from: number, within: number): Promise<Visit[]> {
    const to = nowMs()
    const both = [this.#visits, this.#posts]
    await until(() => both.every((visits) => coversPeriod(visits, from, to)), {
      within,
      why: 'the requests of the visitor end',
    })
    return both.flat().filter(({ at }) => at >= from && at <= to)
  }

  /** Sets the timeout of the requests that begin from now on. */
  giveUpAfter(timeoutMs: number): void {
    this.#child.stdin.write(`timeout ${timeoutMs}\n`)
  }

  /** Asks for another host name until it is served. Answers the time of that answer. */
  firstAnswerFor(name: string): Promise<number> {
    this.#child.stdin.write(`${name}\n`)
    return until(() => this.#routes.get(name), { within: 60_000, why: `${name} is served` })
  }

  /** Makes it ask nothing for a while, or go on. */
  rest(isResting: boolean): void {
    this.#child.stdin.write(`rest ${isResting}\n`)
  }

  stop(): void {
    this.#child.stdin.end()
  }
}

/** Tells whether these ended requests of one method include one from before a period, one from after it, and each number in between. */
export function coversPeriod(
  visits: readonly Pick<Visit, 'number' | 'at'>[],
  from: number,
  to: number,
): boolean {
  const sorted = visits.toSorted((a, b) => a.number - b.number)
  const before = sorted.findLastIndex(({ at }) => at < from)
  const after = sorted.findIndex(({ at }) => at > to)
  return before >= 0 && sorted[after]?.number === (sorted[before]?.number ?? 0) + after - before
}

/** Sums up requests, which are in the order of their starts. */
export function outageOf(visits: readonly Visit[]): Outage {
  const failures = visits.filter(({ result }) => result !== '200')
  const results: Record<string, number> = {}
  for (const { result } of failures) results[result] = (results[result] ?? 0) + 1
  const connections = visits.flatMap(({ connectedAt }) => connectedAt ?? [])
  const marks = [visits[0]?.at ?? 0, visits.at(-1)?.at ?? 0, ...connections].sort((a, b) => a - b)
  return {
    asked: visits.length,
    failed: failures.length,
    spanMs: (failures.at(-1)?.at ?? 0) - (failures[0]?.at ?? 0),
    silenceMs: marks.reduce((longest, at, i) => Math.max(longest, at - (marks[i - 1] ?? at)), 0),
    results,
  }
}

/**
 * The longest time since the last failure in which all requests have succeeded; negative if none has. Requests are numbered without a gap,
 * so a missing one is still on its way. While Traefik retries some requests, one of the newest is always missing.
 */
export function servedForMs(visits: readonly Pick<Visit, 'number' | 'at' | 'result'>[]): number {
  const good = visits.slice(visits.findLastIndex(({ result }) => result !== '200') + 1)
  let [from, longestMs] = [0, Number.NEGATIVE_INFINITY]
  for (const [i, { number, at }] of good.entries()) {
    if (good[i - 1]?.number !== number - 1) from = at
    longestMs = Math.max(longestMs, at - from)
  }
  return longestMs
}
