import type { MemberEvent } from '../../../discovery/membership/core/flap-damper.ts'
import { LogFollower } from './log-follower.ts'

/** What one node said in its log about another. `at` is the time of day in ms. */
export interface Verdict {
  readonly observer: string
  readonly member: string
  readonly what: 'alive' | 'failed' | 'left'
  readonly at: number
}

const VERDICTS: Readonly<Record<string, Verdict['what']>> = {
  joined: 'alive',
  back: 'alive',
  failed: 'failed',
  left: 'left',
} satisfies Record<MemberEvent['type'], Verdict['what']>

/** Reads one line of an agent's log; null if it is no verdict on a member. */
export function verdictOf(observer: string, line: string): Verdict | null {
  if (!line.startsWith('{') || !line.includes('"event":')) return null
  const { time, member, event } = JSON.parse(line) as { time: string; member?: string; event: string }
  const what = VERDICTS[event]
  if (member === undefined || what === undefined) return null
  return { observer, member, what, at: Date.parse(time) }
}

/** Follows the logs of all agents: every verdict, in order of their reading. */
export class Verdicts {
  readonly all: Verdict[] = []
  readonly #followers: ReadonlyMap<string, LogFollower>

  constructor(logFiles: ReadonlyMap<string, string>) {
    this.#followers = new Map([...logFiles].map(([name, path]) => [name, new LogFollower(path)]))
  }

  /** Reads what is new. */
  read(): void {
    for (const [observer, follower] of this.#followers) {
      for (const line of follower.read()) {
        const verdict = verdictOf(observer, line)
        if (verdict !== null) this.all.push(verdict)
      }
    }
  }

  /** The first time each of the observers said this of the member since `from`. */
  firstSince(from: number, member: string, what: Verdict['what']): ReadonlyMap<string, number> {
    const first = new Map<string, number>()
    for (const verdict of this.all) {
      if (verdict.member !== member || verdict.what !== what || verdict.at < from) continue
      if (!first.has(verdict.observer)) first.set(verdict.observer, verdict.at)
    }
    return first
  }

  close(): void {
    for (const follower of this.#followers.values()) follower.close()
  }
}
