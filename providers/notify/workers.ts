import { Loop } from '../../runtime/loop.ts'
import type { NotifyContext } from './context.ts'
import { Alerter, takesNotices } from './incidents/alerter.ts'
import type { AlertSource } from './incidents/situation.ts'
import { testMessage } from './incidents/wording.ts'
import type { ReceiverOptions } from './options.ts'
import { afterAttempt } from './outbox/breaker.ts'
import { Sender } from './outbox/sender.ts'

const RETRY_MS = 1000

/** Starts a loop of `step`. Each of `watches` asks for the next one at once. */
export function startLoop(
  { log }: NotifyContext,
  step: (signal: AbortSignal) => Promise<number>,
  watches: readonly AlertSource['watch'][],
): Loop {
  const loop = new Loop(
    { retryMs: RETRY_MS },
    {
      step,
      watch: (ask) => watches.map((watch) => watch(ask)),
      failed: (error) => log.debug({ err: error }, 'the outbox could not be used; trying again'),
    },
  )
  loop.start()
  return loop
}

/** Starts the work of the node that sends. Each receiver has its own loop, so one that hangs delays no other. */
export function startWorkers(
  isDirect: boolean,
  context: NotifyContext,
  alertSource: AlertSource,
): readonly Loop[] {
  const { receivers } = context.options()
  const on = (prefix: string) => (ask: () => void) => context.store.watch(prefix, ask)
  const loops = receivers
    .filter((receiver) => !isDirect || takesNotices(receiver))
    .map((receiver) => {
      if (receiver.name === 'heartbeat')
        return startLoop(context, (signal) => beat(receiver, context, signal), [])
      const sender = new Sender(receiver, context)
      return startLoop(context, (signal) => sender.step(signal), [
        on(`outbox/${receiver.name}/`),
        on(`breakers/${receiver.name}`),
      ])
    })
  if (!receivers.some(takesNotices)) return loops
  const alerter = new Alerter({ isDirect }, context, alertSource)
  return [...loops, startLoop(context, () => alerter.step(), [on('incidents/'), alertSource.watch])]
}

/** A heartbeat says that the cluster has a quorum at this moment, so it is never queued. */
async function beat(receiver: ReceiverOptions, context: NotifyContext, signal: AbortSignal): Promise<number> {
  const { store, clock, deliver, maySend, options } = context
  const before = (await store.read()).breakers.get(receiver.name)
  if (!maySend()) return RETRY_MS
  const after = afterAttempt(
    before,
    await deliver(receiver, testMessage(context, clock.wall()), signal),
    clock.wall(),
  )
  const hasChanged = before?.isFailing !== after?.isFailing || before?.error !== after?.error
  if (hasChanged && !signal.aborted) await store.write([['breakers', receiver.name, after]])
  return Math.min(options().heartbeatMs, after === null ? Number.POSITIVE_INFINITY : 30_000)
}
