/* What holds for Constellation in every row. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../real/hosts/host.ts'
import { until } from '../until.ts'
import type { Found } from './contender.ts'
import type { Lab } from './lab.ts'
import { nowMs, TIMEOUT_MS, type Visit } from './machines/visitor.ts'

/** When the visitor has failed for this long, `status` has to name the cause. */
export const EXPLAIN_MS = 10_000
/** Failures that lie further apart belong to different outages. */
const APART_MS = 2000
const LOOK_MS = 250
const ASK_AGAIN_MS = 3000

/** For how long the visitor has been failing at the time `now`; 0 if it is served. The requests are in the order of their starts. */
export function failingForMs(visits: readonly Pick<Visit, 'at' | 'result'>[], now: number): number {
  const failures = visits.filter(({ result }) => result !== '200').map(({ at }) => at)
  // The newest requests may still wait for their timeout.
  if (now - (failures.at(-1) ?? Number.NEGATIVE_INFINITY) > APART_MS + TIMEOUT_MS) return 0
  return (
    now - (failures.findLast((at, i) => at - (failures[i - 1] ?? Number.NEGATIVE_INFINITY) > APART_MS) ?? now)
  )
}

/** Whenever the visitor has failed for 10 s, it runs `status` on each host that an operator could reach. */
export class Explanations {
  /** Each time that a host did not name the cause, although the visitor went on failing. */
  readonly violations = new Set<string>()
  /** The codes with which hosts have named the cause. */
  readonly named = new Set<string>()
  readonly #lab: Lab
  readonly #causes: readonly string[]
  readonly #patienceMs: number
  readonly #ended: Promise<void>
  #verdicts = 0
  #isStopped = false

  /** @param patienceMs a wrong answer counts only when the visitor has failed for this long; at least 10 s */
  constructor(lab: Lab, causes: readonly string[], patienceMs = EXPLAIN_MS) {
    this.#lab = lab
    this.#causes = causes
    this.#patienceMs = patienceMs
    this.#ended = lab.contender.findings === undefined ? Promise.resolve() : this.#watch()
  }

  /** Waits until all hosts have named the cause of an outage, or one has failed to. */
  async next(): Promise<void> {
    const before = this.#verdicts
    await until(() => this.#verdicts > before || this.#isStopped, {
      within: 120_000,
      why: 'the visitor fails for 10 s',
    })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#ended
  }

  async #watch(): Promise<void> {
    const { hosts, visitor } = this.#lab
    let since = nowMs()
    let reachable: readonly Host[] = hosts
    for (; !this.#isStopped; await sleep(LOOK_MS)) {
      const now = hosts.filter(({ isOn, isPlugged }) => isOn && isPlugged)
      // A host that comes back gets its own 10 s.
      if (now.some((host) => !reachable.includes(host))) since = nowMs()
      reachable = now
      const forMs = failingForMs(visitor.between(since), nowMs())
      if (forMs >= EXPLAIN_MS && reachable.length > 0) await this.#ask(reachable, forMs)
    }
  }

  async #ask(hosts: readonly Host[], forMs: number): Promise<void> {
    const { contender, visitor } = this.#lab
    const answers = await Promise.all(
      hosts.map(async (host) => {
        const found = (await contender.findings?.(host).catch(() => undefined)) ?? []
        return { host, found, causes: found.filter(({ code }) => this.#causes.includes(code)) }
      }),
    )
    for (const { code } of answers.flatMap(({ causes }) => causes)) this.named.add(code)
    const wrong = answers.filter(({ causes }) => causes.length === 0)
    if (wrong.length === 0) this.#verdicts++
    const answeredAt = nowMs()
    await sleep(ASK_AGAIN_MS)
    // "All well" is true at the end of an outage, and a host may have lost its power meanwhile.
    const goesOn = visitor.between(answeredAt + LOOK_MS).some(({ result }) => result !== '200')
    if (wrong.length === 0 || !goesOn || forMs < this.#patienceMs || !hosts.every(({ isOn }) => isOn)) return
    for (const { host, found } of wrong) this.violations.add(unexplained(host, found, this.#causes))
    this.#verdicts++
  }
}

function unexplained(host: Host, found: readonly Found[], causes: readonly string[]): string {
  const said = found.map(({ code }) => code).join(', ') || 'all well'
  const wanted = causes.length === 0 ? 'nothing explains that' : `the cause is ${causes.join(' or ')}`
  return `the visitor fails for 10 s, and ${wanted}, but status on ${host.name} says: ${said}`
}

/** Each time that two hosts had the floating address at once, from this time on. */
export function twoHolders(lab: Lab, from: number): string[] {
  const doubles = lab.address.changesSince(from).filter(({ holders }) => holders.length > 1)
  return doubles.map(({ holders }) => `${holders.join(' and ')} had the address at once`)
}

/** How many POST requests have reached a server so far, and how many of them more than once. All hosts must be on. */
export async function postsReceived(lab: Lab): Promise<{ posts: number; twice: number }> {
  const logs = await lab.onAll('cat /var/log/posts 2>/dev/null || true')
  const paths = logs.join(' ').match(/\/visit-\d+(?= |$)/g) ?? []
  const posts = new Set(paths).size
  return { posts, twice: paths.length - posts }
}
