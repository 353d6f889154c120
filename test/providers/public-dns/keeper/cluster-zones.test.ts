import t from 'tap'
import { ClusterZones } from '../../../../providers/public-dns/keeper/cluster-zones.ts'
import {
  type Answers,
  DnsRequestError,
  type DnsResponse,
} from '../../../../providers/public-dns/keeper/requests.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'

const signal = new AbortController().signal
const REQUEST = { add: [], remove: ['x'], token: 1 }
const statusesOf = (zones: readonly string[]) => zones.map((zone) => ({ zone }) as Answers['status'])
const told =
  (...zones: string[]) =>
  async (): Promise<DnsResponse> => ({ node: 'b', writer: 'b', zones: statusesOf(zones) })
const silent = () => Promise.reject(new DnsRequestError('DNS_NO_ANSWER', 'b did not answer'))

function start(own: readonly string[] = []) {
  const listeners = new Set<() => void>()
  const membership = new FakeMembership('a')
  const dns = { writer: 'b', statuses: () => statusesOf(own) }
  const state = { now: 0, asked: 0, answer: told() }
  const zones = new ClusterZones({
    dns,
    membership,
    rpc: {
      ask: () => {
        state.asked += 1
        return state.answer()
      },
    },
    leases: {
      onChange: (listener) => {
        listeners.add(listener)
        return () => void listeners.delete(listener)
      },
    },
    now: () => state.now,
  })
  return { zones, membership, dns, state, listeners }
}

t.test('a node without settings learns the zones, and never takes silence for none', async (t) => {
  const { zones, membership, state } = start()
  t.strictSame(await zones.list(signal), [])
  t.equal(state.asked, 0, 'nobody is asked in a cluster without zones')
  membership.set('b', { meta: { dns: '1' } })
  for (const answer of [silent, told()]) {
    state.answer = answer
    await t.rejects(zones.list(signal), { code: 'DNS_NO_ANSWER' })
    state.now += 10_000
  }
  state.answer = told('rfc2136/b.test', 'cloudflare/b.test', 'a.test')
  for (let i = 0; i < 3; i++) t.strictSame(await zones.list(signal), ['a.test', 'b.test'])
  t.equal(state.asked, 3)
  Object.assign(state, { answer: silent, now: 60_000 })
  t.strictSame(await zones.list(signal), ['a.test', 'b.test'])
})

t.test('a node with settings knows its own zones without the writer', async (t) => {
  const { zones, state } = start(['own.test'])
  state.answer = silent
  t.strictSame(await zones.list(signal), ['own.test'])
})

t.test('a request ends when the lease moves, and names a writer that is too old', async (t) => {
  const { zones, dns, state, listeners } = start()
  state.answer = () => new Promise(() => {})
  const hanging = zones.changeChallenges(REQUEST, signal)
  dns.writer = 'c'
  for (const listener of listeners) listener()
  await t.rejects(hanging, { code: 'DNS_NO_ANSWER', message: /has moved/ })
  t.equal(listeners.size, 0)
  state.answer = () =>
    Promise.reject(new DnsRequestError('DNS_REFUSED', 'the writer is too old for this; upgrade it'))
  await t.rejects(zones.changeChallenges(REQUEST, signal), {
    code: 'DNS_REFUSED',
    message: /^c runs a release/,
  })
})
