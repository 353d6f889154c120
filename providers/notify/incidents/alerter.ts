import { IDLE_MS, type NotifyContext } from '../context.ts'
import type { Notice, NotifyMessage } from '../message.ts'
import { isBroker, type NotifyOptions, type ReceiverOptions } from '../options.ts'
import { fresh, isWaiting, type OutboxChange, put, remove } from '../outbox/records.ts'
import { isQuiet } from './quiet-hours.ts'
import type { AlertSource } from './situation.ts'
import { Tracker } from './tracker.ts'
import { asDirect } from './wording.ts'

/** Whether a receiver is told about findings at all. */
export function takesNotices({ name }: ReceiverOptions): boolean {
  return name !== 'relay' && name !== 'heartbeat'
}

/** Puts news into the outbox. The same transaction notes it as told, so the death of a sender neither loses nor doubles it. */
export class Alerter {
  readonly #tracker = new Tracker()
  readonly #isDirect: boolean
  readonly #context: NotifyContext
  readonly #alertSource: Pick<AlertSource, 'situation'>

  constructor(
    { isDirect }: { readonly isDirect: boolean },
    context: NotifyContext,
    alertSource: Pick<AlertSource, 'situation'>,
  ) {
    this.#isDirect = isDirect
    this.#context = context
    this.#alertSource = alertSource
  }

  /** One round. Answers after how many milliseconds the next is due. */
  async step(): Promise<number> {
    const { store, clock, options, node, cluster } = this.#context
    const { incidents, outbox } = await store.read()
    const situation = this.#alertSource.situation()
    if (situation === null) return IDLE_MS
    const { policy } = options()
    const wall = clock.wall()
    const news = this.#tracker.next({
      situation,
      incidents: [...incidents.values()],
      policy,
      now: clock.now(),
      wall,
    })
    if (typeof news === 'number') return Math.min(news, IDLE_MS)
    if (news.notice === null) return store.write(news.changes).then(() => 0)
    const body = this.#isDirect ? asDirect(news.notice, node) : news.notice
    const message = { id: news.id, time: new Date(wall).toISOString(), cluster, body }
    const entries = entriesFor(message, options(), wall)
    const outdated = [...outbox.values()].filter((entry) => isWaiting(entry) && replaces(body, entry.message))
    await store.write([...news.changes, ...outdated.map(remove), ...entries])
    return 0
  }
}

/** Returns the changes that queue a notice for each receiver that wants it. */
export function entriesFor(
  message: NotifyMessage<Notice>,
  { policy, receivers }: NotifyOptions,
  wall: number,
): readonly OutboxChange[] {
  const { body } = message
  const isHeld = (body.severity === 'warn' || policy.quietSeverity === 'fail') && isQuiet(policy, wall)
  return (
    receivers
      .filter((receiver) => wants(receiver, body))
      // A program behind a webhook or a broker does not sleep.
      .map(({ name }) =>
        put({
          ...fresh(name, message, wall),
          state: isHeld && name !== 'webhook' && !isBroker(name) ? 'held' : 'due',
        }),
      )
  )
}

function wants(receiver: ReceiverOptions, { severity, findings }: Notice): boolean {
  const isAboutItself =
    findings.length > 0 && findings.every((id) => id === `receiver-failing::${receiver.name}`)
  return takesNotices(receiver) && !isAboutItself && (severity === 'fail' || receiver.severity === 'warn')
}

/** Nobody should be woken by a problem that ended before its notification left. */
function replaces({ type, thread }: Notice, { body }: NotifyMessage): boolean {
  return type !== 'update' && body.type === 'problem' && body.thread === thread
}
