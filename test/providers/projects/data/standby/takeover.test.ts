import t from 'tap'
import type { PoolMoveAttempt } from '../../../../../providers/projects/data/standby/attempt.ts'
import { takeover } from '../../../../../providers/projects/data/standby/switch-target.ts'

/** Has a standby with a copy of this age offer it, and notes the order of its steps. */
async function offer(kind: string, writes: string | undefined, certainAgeMs: number | null) {
  const steps: string[] = []
  const pool = {
    host: { node: 'n2' },
    newestEpoch: 1,
    files: { readText: async () => null },
    alone: (_signal: AbortSignal, work: () => unknown) => steps.push('read the pool') && work(),
    bestCopy: () => ({ name: 'copy' }),
  }
  const attempt = {
    keeper: { pool, certainAgeMs, status: { ageMs: certainAgeMs }, fence: () => steps.push('fence') },
    project: { name: 'shop', standby: { writes, epochs: [{ number: 1 }] } },
    move: { kind, from: 'n1' },
  }
  return { ...(await takeover(attempt as unknown as PoolMoveAttempt).copy()), steps }
}

t.test('a confirmed copy may have any age, but must be from this boot', async (t) => {
  t.match(await offer('takeover', 'confirming', 600_000), { state: 'equal', text: /every confirmed write/ })
  await t.rejects(offer('takeover', undefined, 600_000), { message: /the copy on n2 is .* old/ })
  await t.rejects(offer('takeover', 'confirming', null), { message: /cannot tell how much/ })
})

t.test('a takeover by hand is fenced before it chooses its copy, and promises nothing', async (t) => {
  const { steps, text } = await offer('forced-takeover', 'confirming', 1_000)
  t.same(steps, ['fence', 'read the pool'])
  t.notMatch(text, /confirmed/)
})
