import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { sameInBoth } from './contract.ts'

t.test('timers can be cleared, repeated and refreshed, and a signal ends a wait', async (t) => {
  await sameInBoth(t, async () => {
    const seen: unknown[] = []
    clearTimeout(setTimeout(() => seen.push('cleared'), 1))
    clearImmediate(setImmediate(() => seen.push('cleared')))
    for (const start of [setInterval, setTimeout]) {
      const { promise, resolve } = Promise.withResolvers<void>()
      let count = 0
      const timer = start(
        (word) => (seen.push(word) && ++count < 3 ? timer.refresh() : resolve(clearTimeout(timer))),
        1,
        'tick',
      )
      await promise
    }
    const signal = AbortSignal.timeout(2)
    const aborted = sleep(60_000, null, { signal }).catch(({ name, code, cause }) => [name, code, cause.name])
    await once(signal, 'abort')
    return [seen, await aborted, await sleep(1, 'value'), new Date() instanceof Date, new Date(0).getTime()]
  })
})
