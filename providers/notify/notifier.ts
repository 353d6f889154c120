import { once } from 'node:events'
import type { Registry } from 'prom-client'
import {
  type CallOptions,
  type ConsensusClient,
  type HeldLease,
  type Leases,
  whileHeld,
} from '../../consensus/client.ts'
import type { Membership } from '../../discovery/membership/types.ts'
import type { NodeReports } from '../../discovery/mesh/reports.ts'
import type { Clock, Timers } from '../../runtime/clock.ts'
import type { Loop } from '../../runtime/loop.ts'
import { IDLE_MS, type NotifyContext } from './context.ts'
import { afterQuorumCouldReturn } from './direct.ts'
import type { AlertSource } from './incidents/situation.ts'
import { testMessage } from './incidents/wording.ts'
import { createNotifyMetrics } from './metrics.ts'
import type { NewsSource } from './news.ts'
import { RECEIVERS, takesEvents } from './options.ts'
import { NotifyOutbox } from './outbox/outbox.ts'
import { type QueueReport, queueOf, type RetrySelection, reportsOf, retryOf } from './outbox/queue.ts'
import type { OutboxRecords, Told } from './outbox/records.ts'
import {
  emptyTables,
  MemoryOutboxStore,
  NOTIFIER_LEASE,
  type OutboxStore,
  ReplicatedOutboxStore,
} from './outbox/store.ts'
import { deliverWithPeers, receiversOf, senders } from './peers.ts'
import { type Deliver, deliver } from './receivers/deliver.ts'
import { EventRelay } from './relay.ts'
import type { ClusterStates, RetainedStates } from './states.ts'
import { startLoop, startWorkers } from './workers.ts'

/** Longer than a node takes to find its leader once its network is back. */
const REJOIN_MS = 20_000

interface NotifierCollaborators extends Pick<NotifyContext, 'options' | 'log'> {
  readonly clock: Clock & Timers
  readonly client: ConsensusClient
  readonly leases: Leases
  readonly membership: Pick<Membership, 'members' | 'local' | 'onChange'>
  readonly reports: Pick<NodeReports, 'ask' | 'offer'>
  readonly metrics: Registry
  /** A sender without a quorum passes what the cluster had told before. */
  readonly alertSource: (toldBefore: readonly Told[] | null) => AlertSource
  readonly news?: () => NewsSource | undefined
  readonly states: () => Promise<ClusterStates>
  readonly onEvent: (listener: EventRelay['add']) => () => void
}

/**
 * Decides whether this node sends. With a quorum the holder of the lease does, from the outbox in the store. Without one, the first
 * node by name of each side does, from its memory, and moves its records into the store when the quorum is back.
 */
export class Notifier {
  readonly #with: NotifierCollaborators
  readonly #store: ReplicatedOutboxStore
  readonly #context: NotifyContext
  #own: Loop[] = []
  #workers: readonly Loop[] = []
  readonly #whileHeld: ReturnType<typeof whileHeld>
  #isDirect = false
  #held: OutboxStore | null = null
  #memory: MemoryOutboxStore | null = null
  #cutOffAt: number | null = null

  constructor(names: Pick<NotifyContext, 'node' | 'cluster'>, collaborators: NotifierCollaborators) {
    const { client, options, clock, log, leases } = collaborators
    this.#with = collaborators
    this.#store = new ReplicatedOutboxStore(client)
    const metrics = createNotifyMetrics(collaborators.metrics, async () => (await this.receivers()).receivers)
    const attempt = deliverWithPeers(options().receivers, collaborators)
    const counted: Deliver = async (to, message, signal) => {
      const error = await attempt(to, message, signal)
      const about = { receiver: to.name, id: message.id }
      metrics.attempts.inc({ receiver: to.name, result: error === null ? 'sent' : 'failed' })
      if (error === null) log.debug(about, 'a notification was sent')
      else if (!signal.aborted)
        log.warn({ ...about, reason: error.message }, 'a notification could not be sent')
      return error
    }
    this.#context = {
      ...names,
      options,
      clock,
      log,
      metrics,
      store: this.#store,
      deliver: counted,
      maySend: () => false,
    }
    // A restart at each election would cut deliveries short, and forget for how long each finding has lasted.
    this.#whileHeld = whileHeld(leases, NOTIFIER_LEASE, this.#send.bind(this), { log, survivesLapse: true })
  }

  async start(): Promise<void> {
    const { options, client, membership, onEvent } = this.#with
    const { receivers } = options()
    if (receivers.length === 0) return
    const watches: AlertSource['watch'][] = [(ask) => client.onStatus(ask), (ask) => membership.onChange(ask)]
    this.#own = [startLoop(this.#context, () => this.#step(), watches)]
    if (!receivers.some(takesEvents)) return
    const relay = new EventRelay(this.#context)
    const collect = (ask: () => void) =>
      onEvent((event) => {
        relay.add(event)
        ask()
      })
    this.#own.push(startLoop(this.#context, () => relay.step(this.#held), [collect]))
  }

  async stop(): Promise<void> {
    await Promise.all(this.#own.splice(0).map((loop) => loop.stop()))
    await this.#stopSending()
  }

  /** Call it when the settings have changed. */
  reconsider(): void {
    for (const loop of [...this.#own, ...this.#workers]) loop.wake()
  }

  /** The outbox as this node has it, with what it has sent directly. Needs no leader. */
  async queue(): Promise<QueueReport> {
    const { sender, records, names } = await this.#look()
    return { sender, ...queueOf(records, names) }
  }

  /** The same without the notifications. */
  async receivers(): Promise<Omit<QueueReport, 'messages'>> {
    const { sender, records, names } = await this.#look()
    return { sender, receivers: reportsOf(records, names) }
  }

  async #look(): Promise<{ sender: string | null; records: OutboxRecords; names: readonly string[] }> {
    const used = new Set(senders(this.#with.membership).flatMap(receiversOf))
    const names = RECEIVERS.filter((name) => used.has(name))
    if (names.length === 0) return { sender: null, records: emptyTables(), names }
    const stored = await this.#store.read('stale')
    const own = await this.#memory?.read()
    const records =
      own === undefined ? stored : { ...own, outbox: new NotifyOutbox([...stored.outbox, ...own.outbox]) }
    const lease = this.#with.leases.list().find(({ name }) => name === NOTIFIER_LEASE)
    const holder = this.#isCutOff() ? null : (lease?.holder ?? null)
    return { sender: this.#isDirect ? this.#context.node : holder, records, names }
  }

  /** Sends a test from this node to one of its receivers or to all, past the outbox. A success closes the breaker. */
  test(
    only: string | undefined,
    signal: AbortSignal,
  ): Promise<readonly { readonly receiver: string; readonly error: string | null }[]> {
    const { options, clock } = this.#with
    const message = testMessage(this.#context, clock.wall())
    const chosen = options().receivers.filter(({ name }) => only === undefined || name === only)
    return Promise.all(
      chosen.map(async (receiver) => {
        const error = await deliver(receiver, message, signal)
        // The result of the test also holds if the store cannot be written.
        if (error === null)
          await (this.#memory ?? this.#store).write([['breakers', receiver.name, null]]).catch(() => {})
        return { receiver: receiver.name, error: error?.message ?? null }
      }),
    )
  }

  /** Makes notifications due now, and answers how many. @throws ConsensusError */
  async retry(selection: RetrySelection, options?: CallOptions): Promise<number> {
    const { changes, count } = retryOf(await this.#store.read(), selection, this.#with.clock.wall())
    for (const change of changes) await this.#store.write([change], options)
    return count
  }

  async #step(): Promise<number> {
    if (this.#isCutOff()) return this.#fallBack()
    this.#cutOffAt = null
    if (this.#isDirect) await this.#stopSending()
    await this.#memory?.moveTo(this.#store)
    this.#memory = null
    await this.#whileHeld.start()
    return IDLE_MS
  }

  async #send({ guard, holds }: HeldLease, signal: AbortSignal): Promise<void> {
    this.#held = this.#store.fenced(guard)
    const context = { ...this.#context, store: this.#held, maySend: holds }
    this.#workers = [
      ...startWorkers(false, context, this.#with.alertSource(null)),
      ...this.#retainStates(context),
    ]
    const news = this.#with.news?.()
    if (news !== undefined) {
      const step = async (stopped: AbortSignal): Promise<number> =>
        (await import('./news.ts')).queueNews(
          this.#context,
          news,
          (noting) => this.#store.fenced(guard, noting),
          stopped,
        )
      this.#workers = [...this.#workers, startLoop(this.#context, step, [news.onChange])]
    }
    for (const loop of this.#own) loop.wake()
    await once(signal, 'abort')
    await this.#stopWorkers()
  }

  /** Starts to keep the states at the MQTT broker, if there is one. */
  #retainStates(context: NotifyContext): readonly Loop[] {
    const { options, states, membership } = this.#with
    const broker = options().receivers.find(({ name }) => name === 'mqtt')
    if (broker === undefined) return []
    let retained: RetainedStates | undefined
    const step = async (signal: AbortSignal): Promise<number> => {
      retained ??= new (await import('./states.ts')).RetainedStates(broker, context, states)
      return retained.step(signal)
    }
    return [startLoop(context, step, [(ask) => membership.onChange(ask)])]
  }

  async #fallBack(): Promise<number> {
    const { client, clock, options, membership, alertSource, log } = this.#with
    if (this.#isDirect) return IDLE_MS
    this.#cutOffAt ??= clock.now()
    const waitMs = this.#cutOffAt + options().policy.afterMs - clock.now()
    if (waitMs > 0) return waitMs
    await this.#stopSending()
    const { id, leader } = client.status()
    // While this node leads with a full disk, the others see a leader and do not step in.
    if (leader !== id && senders(membership)[0]?.id !== membership.local().id) return IDLE_MS
    const { incidents } = await this.#store.read('stale')
    const told = [...incidents.values()].flatMap(({ findings }) => findings)
    log.info('the store cannot be written, so this node sends notifications directly')
    this.#isDirect = true
    this.#memory ??= new MemoryOutboxStore()
    const settled = afterQuorumCouldReturn(this.#context.deliver, {
      timers: clock,
      settleMs: () => Math.min(REJOIN_MS, options().policy.afterMs),
      isAlone: () => senders(membership).length <= 1,
    })
    this.#workers = startWorkers(
      true,
      { ...this.#context, store: this.#memory, deliver: settled, maySend: () => true },
      alertSource(told),
    )
    return IDLE_MS
  }

  async #stopSending(): Promise<void> {
    await this.#whileHeld.stop()
    await this.#stopWorkers()
  }

  async #stopWorkers(): Promise<void> {
    this.#isDirect = false
    this.#held = null
    await Promise.all(this.#workers.map((loop) => loop.stop()))
    this.#workers = []
  }

  /** The only voter keeps leading with a full disk, but writes nothing. */
  #isCutOff(): boolean {
    const { id, leader, diskFull, failure } = this.#with.client.status()
    return leader === null || failure !== null || (diskFull !== null && leader === id)
  }
}
