import type { Member } from '../../../../discovery/membership/types.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { byName } from '../../../../runtime/text.ts'
import type { Host } from '../../../contract/host.ts'
import { HttpError, notFound } from '../../../http/base/errors.ts'
import type { DrillPlan, DrillState } from './answers.ts'
import type { DrillAnswers } from './own-drills.ts'

const CANDIDATES_MAX = 32
const QUICK_MS = 4000
const PLAN_MS = 20_000

/** Passes the requests of a command on to the agent that runs the drill, which is never that of the drilled host. All methods throw HttpError. */
export class DrillRelay {
  readonly #host: Host
  readonly #report: string

  constructor(host: Host, report: string) {
    this.#host = host
    this.#report = report
  }

  async plan(node: string, seconds: number): Promise<DrillPlan> {
    const { id, from } = await this.#choose(node)
    return this.#ask(from, { kind: 'plan', id, seconds }, PLAN_MS)
  }

  async begin(node: string, seconds: number): Promise<DrillState> {
    const { id, from } = await this.#choose(node)
    const answer = await this.#ask(from, { kind: 'begin', id, seconds }, PLAN_MS)
    if ('obstacles' in answer)
      throw new HttpError('HTTP_REFUSED', 409, `nothing has changed: ${answer.obstacles.join('; ')}`)
    return answer
  }

  /** Keeps a drill going, or ends it. Its id begins with that of the node that runs it. */
  async follow(kind: 'poll' | 'end', id: string): Promise<DrillState> {
    const from = this.#host.membership.get(id.split('.', 1)[0] ?? '')
    const state = from && (await this.#ask(from, { kind, id }, QUICK_MS))
    if (!state) throw notFound('there is no such drill; the agent that ran it may have restarted')
    return state
  }

  async #choose(node: string): Promise<{ id: string; from: Member }> {
    const { membership, reports } = this.#host
    const members = membership.members().toSorted(byName)
    const living = members.filter(({ status }) => status === 'alive')
    const id = [...living, ...members].find((each) => each.name === node || each.id === node)?.id
    if (id === undefined)
      throw notFound(`no host is called ${JSON.stringify(node)}; \`constellation members\` lists them`)
    const others = living.filter((each) => each.id !== id)
    const ownFirst = others.toSorted(
      (a, b) => Number(b.name === this.#host.node) - Number(a.name === this.#host.node),
    )
    const { answers } = await reports.askAll(ownFirst.slice(0, CANDIDATES_MAX), {
      name: this.#report,
      question: () => ({ kind: 'canProbe', id }),
      read: (answer) => answer === true,
      timeoutMs: QUICK_MS,
    })
    const able = [...answers.keys()]
    const from = able.find((each) => answers.get(each)) ?? able[0]
    if (from === undefined)
      throw new HttpError(
        'HTTP_REFUSED',
        409,
        'a drill needs another host that answers and runs 0.6.0 or later; see `constellation status`',
      )
    return { id, from }
  }

  async #ask<Kind extends keyof DrillAnswers>(
    from: Member,
    question: { kind: Kind; id: string; seconds?: number },
    timeoutMs: number,
  ): Promise<DrillAnswers[Kind]> {
    try {
      return (await this.#host.reports.ask(from.id, this.#report, question, {
        timeoutMs,
      })) as DrillAnswers[Kind]
    } catch (error) {
      throw new HttpError('HTTP_UNAVAILABLE', 503, `${from.name} cannot run the drill: ${messageOf(error)}`)
    }
  }
}
