import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { setAside, setAsideStates } from '../../../agent/cluster/recovery/set-aside.ts'
import { takeOver } from '../../../agent/cluster/recovery/takeover.ts'
import { setAsideFindings, standingFindings } from '../../../agent/findings/rules/pair.ts'
import { pairHooks } from '../../../agent/wiring/pair.ts'
import { ERAS_PER_ROUND } from '../../../consensus/pair/rounds.ts'

const PEERS = [
  { id: 'n1', voter: true },
  { id: 'n2', voter: false },
]

t.test('a dead client, an older release and a revocation each refuse even a forced takeover', async (t) => {
  const attempt = ({ more = [], refusal = null, revoked = '' }) => {
    const members = ['n2', 'n1', ...more].map((id) => ({ id, name: id, status: 'failed', meta: {} }))
    const get = (id: string) => members.find((member) => member.id === id)
    const parts = {
      pair: { checkedOther: () => 'n1', takeOver: async () => true },
      client: { status: () => ({ id: 'n2', peers: PEERS }) },
      membership: { members: () => members, local: () => get('n2'), get },
      levels: { refusal: () => refusal },
      revoked: { hosts: new Set([revoked]) },
    }
    return takeOver(parts, { dryRun: true, force: true })
  }
  t.strictSame(await attempt({}), { other: 'n1', needed: true, done: false })
  await t.rejects(attempt({ more: ['n3'] }), { message: /also has n3/ })
  await t.rejects(attempt({ refusal: 'older' }), { message: /n1 is not known to run 0.8.0/ })
  await t.rejects(attempt({ revoked: 'n2' }), { message: /is revoked/ })
})

t.test('the newest three states stay set aside, and each is named for a week', async (t) => {
  const folder = t.testdir()
  for (const index of [9, 10, 200, 200, 1000]) await setAside(folder, { meta: { index }, open: () => 'keys' })
  t.strictSame(readdirSync(join(folder, 'raft.set-aside')).sort(), ['10.tgz', '1000.tgz', '200.tgz'])
  const states = await setAsideStates(folder)
  const namedAfter = (days: number) => setAsideFindings('n1', states, Date.now() + days * 86_400_000).length
  t.strictSame([6, 8].map(namedAfter), [3, 0])
})

t.test('only a pair with projects or an earlier takeover waits at its start', async (t) => {
  const waitMs = ({ projectHosts = [], era = 0, otherHostWaits = [] }) =>
    pairHooks(() => ({ access: { projectHosts }, consensus: { era }, otherHostWaits })).waitMs()
  t.equal(await waitMs({}), 0)
  t.equal(await waitMs({ projectHosts: ['n1'] }), 5000)
  t.equal(await waitMs({ era: ERAS_PER_ROUND }), 5000)
  t.equal(await waitMs({ otherHostWaits: [async () => 120_000] }), 120_000)
})

t.test('the voter reports that it lacks word from the other host', async (t) => {
  const codes = (standing: string) =>
    standingFindings({ id: 'n1', peers: PEERS, pair: { other: 'n2', standing } }, String).map(
      ({ code }) => code,
    )
  t.strictSame(['waiting', 'unconfirmed', 'current'].map(codes), [['pair-waiting'], ['pair-unconfirmed'], []])
})

t.test('the other host is dialled at its last address once the membership has forgotten it', async (t) => {
  const addresses = new Map<string, string>()
  const membership = new Map([['n2', {}]])
  const peerNames = new Map([['n2', { address: 'n2.test:7946' }]])
  const mesh = { setAddress: addresses.set.bind(addresses) }
  const { locate } = pairHooks(() => ({ access: { projectHosts: ['n1'] }, membership, peerNames, mesh }))
  locate('n2')
  t.equal(addresses.size, 0)
  membership.clear()
  locate('n2')
  t.equal(addresses.get('n2'), 'n2.test:7946')
})
