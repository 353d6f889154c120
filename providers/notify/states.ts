import type { NotifyContext } from './context.ts'
import { asDeliveryError, type DeliveryError } from './errors.ts'
import type { ReceiverOptions } from './options.ts'
import { afterAttempt } from './outbox/breaker.ts'
import { ATTEMPT_MS } from './receivers/deliver.ts'
import { publishToMqtt } from './receivers/mqtt.ts'

/** How the hosts and the projects are doing now. */
export type ClusterStates = Readonly<
  Record<'hosts' | 'projects', readonly { readonly name: string; readonly state: string }[]>
>

const LOOK_MS = 10_000
/** All states are published again after this time, also for a broker that has lost them. */
const RENEW_MS = 60_000
/** The broker forgets a state that nobody renews, so that a dead cluster does not stay `running`. */
const RETAIN_SECONDS = 180

/** Keeps a retained message for each host and each project at an MQTT broker. A state is about the present, so it is never queued. */
export class RetainedStates {
  readonly #receiver: ReceiverOptions
  readonly #context: NotifyContext
  readonly #look: () => Promise<ClusterStates>
  /** By the last two levels of its topic, each state that the broker has acknowledged. */
  #published = new Map<string, string>()
  #renewAt = 0
  /** An earlier holder of the lease may have noted a failure too. */
  #mayHaveFailed = true

  constructor(receiver: ReceiverOptions, context: NotifyContext, look: () => Promise<ClusterStates>) {
    this.#receiver = receiver
    this.#context = context
    this.#look = look
  }

  /** One round. Answers after how many milliseconds the next is due. */
  async step(signal: AbortSignal): Promise<number> {
    const { clock, cluster, maySend } = this.#context
    const states = new Map<string, object>(
      Object.entries(await this.#look()).flatMap(([kind, all]) =>
        all.map((each) => [`${kind}/${each.name}`, each] as const),
      ),
    )
    const texts = new Map(states.entries().map(([topic, state]) => [topic, JSON.stringify(state)]))
    const isRenewal = clock.now() >= this.#renewAt
    const changed = [...new Set([...texts.keys(), ...this.#published.keys()])].filter(
      (topic) => isRenewal || texts.get(topic) !== this.#published.get(topic),
    )
    if (changed.length === 0 || !maySend()) return LOOK_MS
    const time = new Date(clock.wall()).toISOString()
    const publications = changed.map((topic) => ({
      levels: ['constellation', cluster, topic],
      // An empty message deletes the retained one.
      json: states.has(topic) ? JSON.stringify({ ...states.get(topic), time }) : '',
    }))
    const ended = AbortSignal.any([signal, AbortSignal.timeout(ATTEMPT_MS)])
    const error = await publishToMqtt(this.#receiver, publications, RETAIN_SECONDS, ended).then(
      () => null,
      asDeliveryError,
    )
    if (error !== null) this.#renewAt = 0
    else if (isRenewal) this.#renewAt = clock.now() + RENEW_MS
    if (error === null) this.#published = texts
    if (!signal.aborted) await this.#note(error)
    return LOOK_MS
  }

  /** The breaker makes a failure a finding even while the outbox is empty. When the broker is back, the outbox need not wait for its pause. */
  async #note(error: DeliveryError | null): Promise<void> {
    const { store, clock } = this.#context
    const { name } = this.#receiver
    const before = (await store.read()).breakers.get(name)
    const isNews = error === null ? this.#mayHaveFailed && before !== undefined : before?.isFailing !== true
    if (isNews) await store.write([['breakers', name, afterAttempt(before, error, clock.wall())]])
    this.#mayHaveFailed = error !== null
  }
}
