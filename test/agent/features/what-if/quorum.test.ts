import t from 'tap'
import { etcdHostsOf } from '../../../../agent/features/what-if/etcd-hosts.ts'
import { type QuorumFacts, quorumOf, silentVoters } from '../../../../agent/features/what-if/quorum.ts'
import { relayOutlook } from '../../../../agent/features/what-if/relays.ts'
import { NAT_META } from '../../../../discovery/membership/nat.ts'
import type { Member } from '../../../../discovery/membership/types.ts'
import { askEach } from '../../../../discovery/mesh/reports.ts'
import { instance } from '../../../providers/traefik/fixtures.ts'
import { hosts } from './fixtures.ts'

const FOUR = hosts({}, {}, {}, {})

function factsOf(voters: string, changes: object = {}): QuorumFacts {
  const peers = FOUR.map(({ id }) => ({ id, voter: voters.includes(id) }))
  const status = { leader: 'n1', joint: null, peers, ...changes } as unknown as QuorumFacts['status']
  return { status, living: FOUR, alreadyDown: [], silent: [], etcdHosts: new Map() }
}
const among = (names: string, facts: QuorumFacts) =>
  quorumOf(
    FOUR.filter(({ name }) => names.includes(name)),
    facts,
  ).outcome

t.test('only voters count, in both halves of a joint configuration', async (t) => {
  t.equal(among('n2 n3', factsOf('n1 n2 n3')), 'holds')
  t.equal(among('n3 n4', factsOf('n1 n2 n3')), 'down')
  t.equal(among('n3 n4', factsOf('n1 n2 n3 n4')), 'down')
  t.equal(
    among('n3 n4', factsOf('', { joint: { incoming: ['n2', 'n3', 'n4'], outgoing: ['n1', 'n2', 'n3'] } })),
    'down',
  )
  t.equal(among('n2 n3', factsOf('')), 'unknown')
  t.equal(among('n2 n3', factsOf('n1 n2 n3', { leader: null })), 'unknown')
})

t.test(
  'a voter that gossip still calls alive counts only if it answers, as an older release does',
  async (t) => {
    const errors = { n2: 'timed out', n3: 'this node makes no such report', n4: 'timed out' }
    const askAll = (nodes) =>
      askEach(nodes, 1, async ({ id }) => {
        if (id in errors) throw new Error(errors[id])
      })
    const facts = factsOf('n1 n2 n3')
    const silent = await silentVoters({ askAll }, 'links', facts, AbortSignal.timeout(1000))
    t.same(
      silent.map(({ name }) => name),
      ['n2'],
    )
    t.equal(among('n2 n3', { ...facts, silent }), 'unknown')
    t.equal(among('n1 n3', { ...facts, silent }), 'holds')
  },
)

t.test('on etcd, its endpoints count instead of the agents', async (t) => {
  const nodes = [1, 2, 3].map((n) => instance({ node: `n${n}`, nodeAddress: `192.0.2.${n}` }).node)
  const on = async (addresses: readonly string[], silent = ''): Promise<QuorumFacts> => {
    const endpoints = addresses.map((host) => ({
      url: `http://${host}:2379`,
      problem: host === silent ? 'silent' : null,
    }))
    return { ...factsOf('n1 n2 n3', { etcd: { endpoints } }), etcdHosts: await etcdHostsOf(endpoints, nodes) }
  }
  const beside = ['192.0.2.1', 'n2', '192.0.2.3']
  t.equal(among('n2 n3', await on(beside)), 'holds')
  t.equal(among('n3 n4', await on(beside)), 'down')
  t.equal(among('n2 n3', await on(beside, 'n2')), 'down')
  t.equal(among('n4', await on(['192.0.2.9'])), 'holds')
  t.equal(among('', await on(['192.0.2.9'])), 'down')
  t.equal(among('n2 n3', await on(['127.0.0.1'])), 'unknown')
})

t.test('hosts behind NAT lose their relay n1', async (t) => {
  const outlook = (members: readonly Member[], links: Record<string, Record<string, string | null>>) => {
    const answers = new Map(
      members.filter(({ id }) => id in links).map((each) => [each, links[each.id] ?? {}]),
    )
    const { quorum, remaining, consequences } = relayOutlook(members.slice(1), answers, (left) =>
      quorumOf(left, factsOf('n1 n2 n3')),
    )
    return [
      quorum.outcome,
      remaining.length,
      ...consequences.map(({ name = 'all', outcome }) => `${name} ${outcome}`),
    ]
  }
  const homes = hosts({}, NAT_META, NAT_META)
  const relayed = { n2: { n1: null, n3: 'n1' }, n3: { n1: null, n2: 'n1' } }
  t.same(outlook(homes, relayed), ['down', 2, 'n2 down', 'n3 down'], 'two homes')
  t.same(outlook(homes, { n2: { n3: null } }), ['holds', 2], 'one home')
  t.same(outlook(homes, {}), ['holds', 2, 'all unknown'], 'older releases')
  t.same(
    outlook(hosts({}, NAT_META, NAT_META, {}), relayed),
    ['holds', 3, 'n2 moves', 'n3 moves'],
    'a second relay',
  )
  t.same(outlook(hosts({}, NAT_META, NAT_META, NAT_META), { n2: { n3: null }, n4: { n2: 'n1' } }), [
    'holds',
    2,
    'n4 down',
  ])
})
