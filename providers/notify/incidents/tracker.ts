import { cut, idOf, type Notice, worst } from '../message.ts'
import type { NotifyPolicy } from '../options.ts'
import type { Incident, OutboxChange, Told } from '../outbox/records.ts'
import { type Cause, newsAfter, type Situation } from './situation.ts'
import { endOf, problemOf } from './wording.ts'

/** What returns within so many times `endAfterMs` is flapping, and must then stay away for as long. */
const CALM_FACTOR = 10
/** Keeps the record of an incident small. Further findings make another one. */
const FINDINGS_MAX = 1000
/** A silence ends without a sign. */
const SILENCE_LOOK_MS = 5000
const REMOVED = '(removed, not repaired)'

/** Something to tell, with the changes that note it as told. Without a notice there is only something to note. */
interface News {
  readonly id: string
  readonly notice: Notice | null
  readonly changes: readonly OutboxChange[]
}

/** One look at the cluster. `now` is monotonic, `wall` is for people. */
interface Look {
  readonly situation: Situation
  readonly incidents: readonly Incident[]
  readonly policy: NotifyPolicy
  readonly now: number
  readonly wall: number
}

/**
 * Decides what is news. It only remembers for how long things have been so; what was told is in the incidents. So a new sender
 * repeats nothing, and at worst waits once more.
 */
export class Tracker {
  #wrongSince = new Map<string, number>()
  #wellSince = new Map<string, number>()
  readonly #endedAt = new Map<string, number>()

  /** The next thing to tell, or in how many milliseconds to ask again. */
  next(look: Look): News | number {
    for (const [id, at] of this.#endedAt)
      if (look.now - at > CALM_FACTOR * look.policy.endAfterMs) this.#endedAt.delete(id)
    const steps = [...this.#beginnings(look), ...this.#ends(look)]
    const tell = steps.find((step) => typeof step === 'function')
    return tell?.() ?? Math.min(...steps.filter((step) => typeof step === 'number'))
  }

  #beginnings(look: Look): readonly ((() => News) | number)[] {
    const { situation, incidents, policy, now } = look
    const isNews = newsAfter(incidents.flatMap(({ findings }) => findings))
    const untold = situation.causes.filter((cause) => !policy.mute.includes(cause.code) && isNews(cause))
    const heard = untold.filter((cause) => situation.standing(cause) !== 'silenced')
    this.#wrongSince = carried(this.#wrongSince, heard, now)
    const steps = [...Map.groupBy(heard, ({ code }) => code)].map(([code, causes]) => {
      const delayMs = code === 'host-failed' ? policy.hostAfterMs : policy.afterMs
      const ageOf = ({ id }: Cause): number => now - (this.#wrongSince.get(id) ?? now)
      const waitMs = waitForAll(
        causes.map((each) => Math.max(delayMs, each.lagMs) - ageOf(each)),
        delayMs,
      )
      // A notification goes out anyway, so it takes along what is younger and would soon need its own.
      const sure = causes.filter((each) => ageOf(each) >= each.lagMs)
      return waitMs > 0 ? waitMs : () => this.#begin(sure.slice(0, FINDINGS_MAX), look)
    })
    return heard.length < untold.length ? [...steps, SILENCE_LOOK_MS] : steps
  }

  #begin(causes: readonly Cause[], { incidents, policy, now, wall }: Look): News {
    const ids = new Set(causes.map(({ id }) => id))
    const id = idOf([...ids], wall)
    // A warning that has become a failure leaves its incident. If nothing else was in there, the thread goes on.
    const left = incidents
      .filter(({ findings }) => findings.some((each) => ids.has(each.id)))
      .map((each) => without(each, ids))
    const former = left.find(({ findings }) => findings.length === 0)
    const incident: Incident = {
      thread: former?.thread ?? id,
      severity: worst(causes),
      since:
        former?.since ?? wall - now + Math.min(...causes.map((each) => this.#wrongSince.get(each.id) ?? now)),
      isFlapping: causes.some((each) => this.#endedAt.has(each.id)),
      findings: causes.map(toldOf),
    }
    return { id, notice: problemOf(incident, causes, policy), changes: [...left, incident].map(noted) }
  }

  #ends(look: Look): readonly ((() => News) | number)[] {
    const { situation, incidents, policy, now } = look
    const absent = incidents
      .flatMap(({ findings }) => findings)
      .filter(({ id }) => !situation.present.has(id))
    const well = absent.filter((each) => ['watched', 'removed'].includes(situation.standing(each)))
    this.#wellSince = carried(this.#wellSince, well, now)
    const steps = incidents.map((incident) => {
      const findings = incident.findings.map((each) => this.#withEnd(each, look))
      if (findings.some((each, i) => each !== incident.findings[i]))
        return () => ({ id: incident.thread, notice: null, changes: [noted({ ...incident, findings })] })
      const ended = incident.findings.filter(({ id }) => this.#wellSince.has(id))
      const delayMs = policy.endAfterMs * (incident.isFlapping ? CALM_FACTOR : 1)
      const leftOf = ({ id }: Told): number => (this.#wellSince.get(id) ?? now) + delayMs - now
      // Good news can wait longer.
      const waitMs = waitForAll(ended.map(leftOf), CALM_FACTOR * policy.endAfterMs)
      const due = ended.filter((each) => leftOf(each) <= 0)
      return waitMs > 0 ? waitMs : () => this.#end(incident, due, look)
    })
    return well.length < absent.length ? [...steps, SILENCE_LOOK_MS] : steps
  }

  /** The finding with the time of its end, or without one if it is back. It is the same object if nothing has changed. */
  #withEnd(told: Told, { situation, wall }: Look): Told {
    const { endedAt, ...open } = told
    if (endedAt === undefined) return this.#wellSince.has(told.id) ? { ...told, endedAt: wall } : told
    return situation.present.has(told.id) ? open : told
  }

  #end(incident: Incident, ended: readonly Told[], { situation, policy, now, wall }: Look): News {
    const ids = ended.map(({ id }) => id)
    for (const id of ids) this.#endedAt.set(id, now)
    const rest = without(incident, new Set(ids))
    const until = Math.max(...ended.map(({ endedAt = wall }) => endedAt))
    const worded = ended.map((each) =>
      situation.standing(each) === 'removed'
        ? { ...each, seen: `${REMOVED} ${each.seen}`, headline: `${REMOVED} ${each.headline ?? each.seen}` }
        : each,
    )
    return {
      id: idOf(incident.thread, ids),
      notice: endOf(rest, worded, until, policy),
      changes: [noted(rest)],
    }
  }
}

/** The first waits for the last, but at most for `patienceMs`: one finding is told on time, and a storm is told together. */
function waitForAll(waitsMs: readonly number[], patienceMs: number): number {
  const sorted = waitsMs.toSorted((a, b) => a - b)
  const [first = Number.POSITIVE_INFINITY] = sorted
  return Math.min(first + patienceMs, sorted.at(-1) ?? first)
}

function carried(
  before: ReadonlyMap<string, number>,
  findings: readonly Told[],
  now: number,
): Map<string, number> {
  return new Map(findings.map(({ id }) => [id, before.get(id) ?? now]))
}

function without(incident: Incident, ids: ReadonlySet<string>): Incident {
  return { ...incident, findings: incident.findings.filter(({ id }) => !ids.has(id)) }
}

function noted(incident: Incident): OutboxChange {
  return ['incidents', incident.thread, incident.findings.length === 0 ? null : incident]
}

function toldOf({ id, code, severity, node, service, seen, headline }: Cause): Told {
  return {
    id,
    code,
    severity,
    node,
    service,
    seen: cut(seen, 200),
    ...(headline && { headline: cut(headline, 120) }),
  }
}
