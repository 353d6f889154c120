import { Loop } from '../../runtime/loop.ts'
import type { Desk } from './context.ts'
import { Teller, takesNotices } from './incidents/alerter.ts'
import type { Lookout } from './incidents/situation.ts'
import { testMessage } from './incidents/wording.ts'
import type { ReceiverOptions } from './options.ts'
import { afterAttempt } from './outbox/breaker.ts'
import { Courier } from './outbox/sender.ts'

const RETRY_MS = 1000

/** Starts rounds of `step`. Each of `watches` asks for the next one at once. */
export function startRounds(
  { log }: Desk,
  step: (signal: AbortSignal) => Promise<number>,
  watches: readonly Lookout['watch'][],
): Loop {
  const rounds = new Loop(
    { retryMs: RETRY_MS },
    {
      step,
      watch: (ask) => watches.map((watch) => watch(ask)),
      failed: (error) => log.debug({ err: error }, 'the outbox could not be used; trying again'),
    },
  )
  rounds.start()
  return rounds
}

/** Starts the work of the node that sends. Each receiver has its own rounds, so one that hangs delays no other. */
export function startShift(isDirect: boolean, desk: Desk, lookout: Lookout): readonly Loop[] {
  const { receivers } = desk.options()
  const onRecords = (ask: () => void) => desk.ledger.watch(ask)
  const rounds = receivers
    .filter((receiver) => !isDirect || takesNotices(receiver))
    .map((receiver) => {
      if (receiver.name === 'heartbeat')
        return startRounds(desk, (signal) => beat(receiver, desk, signal), [])
      const courier = new Courier(receiver, desk)
      return startRounds(desk, (signal) => courier.step(signal), [onRecords])
    })
  if (!receivers.some(takesNotices)) return rounds
  const teller = new Teller({ isDirect }, desk, lookout)
  return [...rounds, startRounds(desk, () => teller.step(), [onRecords, lookout.watch])]
}

/** A heartbeat says that the cluster has a quorum at this moment, so it is never queued. */
async function beat(receiver: ReceiverOptions, desk: Desk, signal: AbortSignal): Promise<number> {
  const { ledger, clock, deliver, maySend, options } = desk
  const before = (await ledger.read()).breakers.get(receiver.name)
  if (!maySend()) return RETRY_MS
  const after = afterAttempt(
    before,
    await deliver(receiver, testMessage(desk, clock.wall()), signal),
    clock.wall(),
  )
  const hasChanged = before?.isFailing !== after?.isFailing || before?.error !== after?.error
  if (hasChanged && !signal.aborted) await ledger.write([['breakers', receiver.name, after]])
  return Math.min(options().heartbeatMs, after === null ? Number.POSITIVE_INFINITY : 30_000)
}
