import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { createTraffic } from '../../../../../agent/features/projects/wiring/traffic.ts'
import { FakeTimers } from '../../../../fake-timers.ts'

/** Returns how long `applied` takes beyond the Traefiks' answer, for a container whose last connection ends after `busyMs`. */
async function appliedMs(share: 'none' | undefined, busyMs: number, isConfirmed = true): Promise<number> {
  const clock = new FakeTimers()
  const beganMs = clock.now()
  const source = { fates: () => [{ instance: 'web', translation: { container: { id: 'c1' } } }] }
  const views = {
    containers: { source, shares: { of: () => share } },
    routesApplied: async () => isConfirmed,
    isInstanceIdle: () => clock.now() - beganMs >= busyMs,
  }
  const applied = createTraffic({ views, clock }).applied(['c1'], new AbortController().signal)
  while (await Promise.race([applied, turn(true)])) clock.advance(25)
  return clock.now() - beganMs
}

t.test('a drained container may finish its requests', async (t) => {
  t.equal(await appliedMs('none', 0), 500)
  t.equal(await appliedMs('none', 1200), 1200)
  t.equal(await appliedMs('none', Infinity), 2000, 'a lasting connection does not hold the update up')
  t.equal(await appliedMs('none', Infinity, false), 500, 'the handover has paused already')
  t.equal(await appliedMs(undefined, Infinity), 0, 'a container that serves is not waited for')
})
