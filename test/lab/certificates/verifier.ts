import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { FLOATING_ADDRESS } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import { attemptsFrom } from '../truth/attempts.ts'

/** A name that is asked for at one address. */
export interface Target {
  readonly name: string
  readonly address: string
  readonly everyMs: number
}

/** What to ask for, and the only roots to trust, as PEM. */
export interface Plan {
  readonly roots: readonly string[]
  readonly targets: readonly Target[]
}

/** One visit: plain HTTP, the redirect, then HTTPS on a new connection with a full handshake. */
export interface Verified {
  readonly name: string
  readonly address: string
  /** Its start, by `nowMs`. */
  readonly at: number
  /** The status over HTTPS, `no redirect`, or the code of the error. */
  readonly result: string
  /** Whether the host answered and TLS failed, so that a browser would show a warning. */
  readonly isRefused: boolean
  /** Of the certificate that passed, in hex. */
  readonly serial: string | null
}

/** A visitor who verifies certificates as a browser does. */
export class Verifier {
  readonly #visits: Verified[] = []
  readonly #child: ChildProcessByStdio<Writable, Readable, null>

  /** @param enter the words that run a program in the visitor's network namespace */
  constructor(enter: readonly string[]) {
    const [program = '', ...words] = enter
    this.#child = spawn(program, [...words, process.execPath, join(import.meta.dirname, 'verify.ts')], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    })
    this.#child.stdin.on('error', () => {})
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      const visit: Verified = JSON.parse(line)
      this.#visits.push(visit)
      const { name: site, address, at, result, isRefused } = visit
      // The cluster cannot know which roots a visitor trusts, or that it insists on one host while the floating address works.
      if (!isRefused && address === FLOATING_ADDRESS)
        attemptsFrom(enter).notify({
          site,
          address,
          at,
          endedAt: nowMs(),
          failure: ['200', 'no redirect'].includes(result) ? null : result,
        })
    })
  }

  follow(plan: Plan): void {
    this.#child.stdin.write(`${JSON.stringify(plan)}\n`)
  }

  /** The visits that began at this time or later and have ended, in the order of their ends. */
  since(from: number): Verified[] {
    return this.#visits.filter(({ at }) => at >= from)
  }

  stop(): void {
    this.#child.stdin.end()
  }
}
