import { pino } from 'pino'
import type { Test } from 'tap'
import type { HeldLease } from '../../../../consensus/client.ts'
import {
  OPEN_MAX,
  OPEN_MS_MAX,
  OpenChallenges,
} from '../../../../providers/certificates/http-01/open-challenges.ts'
import { FakeConsensus } from '../../../agent/http/fake-consensus.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'

const { signal } = new AbortController()
const LEASE: HeldLease = {
  fencingToken: 1,
  guard: { verb: 'check-not-exists', key: 'lost' },
  holds: () => true,
}
const challenge = (token: string) => ({ name: 'a.example.com', token, keyAuthorization: `${token}.key` })

async function node(t: Test, client = new FakeConsensus()) {
  const timers = new FakeTimers()
  const challenges = new OpenChallenges('c/', {
    client,
    timers,
    log: pino({ level: 'silent' }),
    onChange: () => {},
  })
  await challenges.start()
  t.teardown(() => challenges.stop())
  const has = (...tokens: string[]) =>
    until(() => String([...challenges.values.keys()].sort()) === String(tokens))
  const stored = async () => (await client.read('stale')).view.kvList('c/').map(({ key }) => key.slice(2))
  return { client, timers, challenges, has, stored }
}

t.test('another node has what the holder opens, until it is withdrawn', async (t) => {
  const holder = await node(t)
  const other = await node(t, holder.client)
  await holder.challenges.open([challenge('a'), challenge('b')], LEASE, signal)
  await other.has('a', 'b')
  t.match(other.challenges.values.get('a'), challenge('a'))
  await holder.challenges.close([challenge('a'), challenge('never')], LEASE, signal)
  await other.has('b')
})

t.test('a former holder changes nothing', async (t) => {
  const { client, challenges, stored } = await node(t)
  await challenges.open([challenge('a')], LEASE, signal)
  await client.propose({ type: 'kv.set', key: 'lost', value: Buffer.from(''), flags: 0n })
  await t.rejects(challenges.open([challenge('b')], LEASE, signal), /no longer holds/)
  await t.rejects(challenges.close([challenge('a')], LEASE, signal), /no longer holds/)
  t.same(await stored(), ['a'])
})

t.test('any node removes what a dead holder has left, but not what was presented again', async (t) => {
  const holder = await node(t)
  const { timers, has, stored, challenges } = await node(t, holder.client)
  t.same(timers.pending(), [], 'nothing runs at rest')
  await holder.challenges.open([challenge('a'), challenge('b')], LEASE, signal)
  await until(() => timers.pending().length === 1)
  timers.advance(1000)
  await holder.challenges.open([challenge('b')], LEASE, signal)
  await until(() => challenges.values.get('b')?.seenAt === 1000 && timers.pending().length === 1)
  timers.advance(OPEN_MS_MAX - 500)
  await has('b')
  await until(() => (timers.pending()[0] ?? Infinity) < 1000)
  timers.advance(1000)
  await has()
  t.same(await stored(), [])
})

t.test('the oldest make room', async (t) => {
  const { challenges, stored } = await node(t)
  await challenges.open([challenge('oldest')], LEASE, signal)
  await challenges.open(
    Array.from({ length: OPEN_MAX - 1 }, (_, at) => challenge(`t${at}`)),
    LEASE,
    signal,
  )
  await until(() => challenges.values.size === OPEN_MAX)
  await challenges.open([challenge('newest')], LEASE, signal)
  const tokens = await stored()
  t.same([tokens.length, tokens.includes('oldest'), tokens.includes('newest')], [OPEN_MAX, false, true])
})

t.test('a token that is not base64url is refused, since it would become part of a rule', async (t) => {
  const { challenges, stored } = await node(t)
  for (const token of ['', 'a`b', '../a', 'a'.repeat(257)])
    await t.rejects(challenges.open([challenge(token)], LEASE, signal), /malformed/)
  t.same(await stored(), [])
})
