import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { until } from '../../until.ts'
import { FLOATING_ADDRESS } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import { attemptsFrom } from '../truth/attempts.ts'

/** A route whose answers are further apart than this was down between them. */
const ROUTE_GAP_MS = 1000
/** A port that has given this many answers in a row is back. */
const STEADY_ANSWERS = 8
/** This SMTP dialogue ends before `DATA`, so even an open relay would send nothing. */
export const RELAY_REQUEST = ['HELO visitor.test', 'MAIL FROM:<a@visitor.test>', 'RCPT TO:<b@elsewhere.test>']

/** A question to one port. `probe.ts` has the kinds. */
export interface PortProbe {
  /** For a route, this is its domain. */
  readonly name: string
  readonly kind: 'route' | 'greeting' | 'relay' | 'dns' | 'dns-one-port'
  readonly address: string
  readonly port: number
  /** Every answer must match this. */
  readonly expected: RegExp
}

/** One attempt of a probe. Its times are those of `nowMs`. */
export interface ProbeResult {
  readonly name: string
  readonly at: number
  readonly endedAt: number
  readonly answer: string | null
  readonly failure: string | null
}

/** Asks a project's HTTP route and its other ports four times a second, without waiting for earlier answers. */
export class PortProbes {
  readonly route: PortProbe
  readonly ports: readonly PortProbe[]
  readonly #results: ProbeResult[] = []
  readonly #child: ChildProcessByStdio<Writable, Readable, null>

  /** @param enter the words that run a program in the visitor's network namespace */
  constructor(enter: readonly string[], domain: string, ports: readonly PortProbe[]) {
    this.route = { name: domain, kind: 'route', address: FLOATING_ADDRESS, port: 80, expected: /200/ }
    this.ports = ports
    const [program = '', ...words] = [...enter, process.execPath, join(import.meta.dirname, 'probe.ts')]
    this.#child = spawn(program, [...words, JSON.stringify([this.route, ...ports])], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    })
    this.#child.stdin.on('error', () => {})
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      const result: ProbeResult = JSON.parse(line)
      this.#results.push(result)
      if (result.name === domain)
        attemptsFrom(enter).notify({ ...result, site: domain, address: FLOATING_ADDRESS })
    })
  }

  /** Returns the attempts of a probe that have ended since this time, in the order of their ends. */
  since(probe: PortProbe, fromMs: number): ProbeResult[] {
    return this.#results.filter(({ name, endedAt }) => name === probe.name && endedAt >= fromMs)
  }

  /** Waits until the latest attempts of these probes have all begun after this call, and have all ended in this way. */
  async steadily(end: 'answer' | 'failure', probes = this.ports, within = 30_000): Promise<void> {
    const fromMs = nowMs()
    for (const probe of probes) {
      const latest = () => this.since(probe, fromMs).slice(-STEADY_ANSWERS)
      await until(
        () => latest().filter((each) => each.at > fromMs && each[end] !== null).length === STEADY_ANSWERS,
        {
          within,
          why: () => [`${probe.name} gets only ${end}s`, latest().map((each) => each.answer ?? each.failure)],
        },
      )
    }
  }

  /** Returns the times of a probe's answers since `fromMs`. */
  answerTimes(probe: PortProbe, fromMs: number): number[] {
    return this.since(probe, fromMs).flatMap(({ answer, endedAt }) => (answer === null ? [] : endedAt))
  }

  stop(): void {
    this.#child.stdin.end()
  }
}

/** Returns the longest time between two neighbours in a sorted list of times. */
export function longestGapMs(times: readonly number[]): number {
  return Math.max(0, ...times.map((time, index) => time - (times[index - 1] ?? time)))
}

/** Returns the longest time in which a route kept answering and a port did not, from the times of their answers. */
export function lagMs(route: readonly number[], port: readonly number[]): number {
  let [longestMs, routeUpAt] = [0, 0]
  for (const [index, time] of route.entries()) {
    if (time - (route[index - 1] ?? Number.NEGATIVE_INFINITY) > ROUTE_GAP_MS) routeUpAt = time
    longestMs = Math.max(longestMs, time - Math.max(routeUpAt, port.findLast((each) => each <= time) ?? 0))
  }
  return longestMs
}
