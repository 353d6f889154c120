import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { ClusterObstacles } from '../../../../agent/features/load-balancer/forwarding/cluster-obstacles.ts'
import { OwnForwarding } from '../../../../agent/features/load-balancer/forwarding/own-forwarding.ts'
import { askEach } from '../../../../discovery/mesh/reports.ts'
import { Redirect } from '../../../../providers/forwarding/redirect.ts'

const ADDRESSES = ['10.0.0.50', '10.0.0.51']
const SSH = { project: 'git', protocol: 'tcp', port: 22 }
const TAKEN = { ...SSH, cause: 'taken', why: 'another program listens there' }
const OLD = new Error('this node makes no such report')

/** Returns the view of `node` in a cluster where n2 has the first address and n3 the second. `answers` has the problems of each host. */
function cluster(t: Test, node: string, answers: Record<string, object[] | Error>) {
  const members = Object.keys(answers).map((name) => ({
    name,
    status: 'alive',
    meta: { floats: '01', level: answers[name] === OLD ? '6/6' : '7/6' },
  }))
  const answer = async ({ name }) =>
    answers[name] instanceof Error ? Promise.reject(answers[name]) : { problems: answers[name] }
  const obstacles = new ClusterObstacles(
    {
      node,
      options: () => ({ addresses: ADDRESSES }),
      membership: { members: () => members, local: () => members.find(({ name }) => name === node) },
      reports: { askAll: (nodes) => askEach(nodes, 3, answer) },
      leases: {
        list: () => [
          { name: 'lb_leader', holder: 'n2' },
          { name: 'lb_10.0.0.51', holder: 'n3' },
        ],
      },
    },
    'forwarding',
  )
  obstacles.set([{ ...SSH, addresses: ADDRESSES.slice(0, 1) }])
  t.teardown(() => obstacles.stop())
  const lines = async (): Promise<string[]> => {
    await obstacles.refresh()
    return obstacles.findings().map(({ severity, code, seen }) => `${severity} ${code} ${seen}`)
  }
  return { obstacles, lines }
}

t.test('a port that all hosts use is one line from one host, and every host can ask', async (t) => {
  const answers = { n1: [TAKEN], n2: [TAKEN], n3: [TAKEN] }
  const [first, second] = ['n1', 'n2'].map((node) => cluster(t, node, answers))
  t.same(await first.lines(), [
    'fail forwarded-port-taken n1, n2 and n3 cannot forward 22/tcp to "git" at 10.0.0.50: another program listens there',
  ])
  t.same(
    await second.obstacles.ask(),
    ['n1', 'n2', 'n3'].map((node) => ({ ...TAKEN, node })),
  )
  t.same(await second.lines(), [])
  first.obstacles.set([])
  t.same(first.obstacles.findings(), [])
})

t.test("a host without the port's address is a warning, which only its own answer ends", async (t) => {
  const answers = { n1: [], n2: [], n3: [{ ...SSH, cause: 'firewall', why: 'closed' }] }
  const { lines, obstacles } = cluster(t, 'n1', answers)
  const warning = ['warn forwarded-port-closed n3 cannot forward 22/tcp to "git": closed']
  t.same(await lines(), warning)
  t.match(obstacles.findings(), [{ node: 'n3', remedy: /--open-ports/ }])
  answers.n3 = new Error('timeout')
  t.same(await lines(), warning)
  answers.n3 = []
  t.same(await lines(), [])
})

t.test('the first upgraded host reports the older agents', async (t) => {
  t.same(await cluster(t, 'n3', { n1: OLD, n2: OLD, n3: [] }).lines(), [
    'warn forwarded-port-closed n1 cannot forward 22/tcp to "git": its agent is older than 0.8.0',
    'fail forwarded-port-closed n2 cannot forward 22/tcp to "git" at 10.0.0.50: its agent is older than 0.8.0',
  ])
})

t.test('a port counts as taken only once a look 5 s later confirms that', async (t) => {
  const world = { nowMs: 0, problems: [] as object[] }
  t.capture(Redirect.prototype, 'keep', async () => world.problems)
  t.capture(Redirect.prototype, 'remove', async () => {})
  const own = new OwnForwarding(
    {
      views: { portForwarder: {} },
      descriptors: { carried: { listeners: 10 } },
      options: () => ({ addresses: ADDRESSES, ports: [], command: [], localAddresses: [] }),
      membership: { local: () => ({ address: '10.0.0.2:7946', meta: { floats: '01' } }), members: () => [] },
      mesh: { neighbours: () => [] },
      reports: { offer() {} },
      clock: { now: () => world.nowMs },
    },
    'mark',
  )
  t.teardown(() => own.stop())
  const look = async (nowMs: number, ...problems: object[]) => {
    Object.assign(world, { nowMs, problems })
    // Each change of the ports causes a look.
    own.set([{ ...SSH, service: `s${nowMs}`, addresses: ADDRESSES }])
    await setImmediate()
    return own.problems()
  }
  t.same(await look(1000, TAKEN), [])
  t.same(await look(5999, TAKEN), [])
  t.same(await look(6000, TAKEN), [TAKEN])
  await look(7000)
  t.same(await look(20_000, TAKEN), [], 'the wait begins anew')
  world.nowMs = 30_000
  t.same(own.problems(), [], 'time alone confirms nothing')
})

t.test(
  "a port is reserved on the hosts of a later project, unless the first one's container has it there",
  async (t) => {
    const calls = t.capture(Redirect.prototype, 'keep', async () => [])
    t.capture(Redirect.prototype, 'remove', async () => {})
    const kept = async (node: string, publishers: readonly string[], localAddresses: string[] = []) => {
      const bindings = [{ protocol: 'tcp', hostPort: 22, hostIp: '0.0.0.0' }]
      const containerOf = (name: string) => ({
        labels: { 'constellation.project': name },
        state: 'running',
        bindings,
      })
      const fates = () => publishers.map((name) => ({ translation: { container: containerOf(name) } }))
      const own = new OwnForwarding(
        {
          node,
          views: { portForwarder: {}, containers: { source: { fates, onChange: () => () => {} } } },
          descriptors: { carried: { listeners: 10 } },
          options: () => ({ addresses: ADDRESSES, ports: [], command: [], localAddresses }),
          membership: {
            local: () => ({ address: '10.0.0.2:7946', meta: { floats: '01' } }),
            members: () => [{ address: '10.0.0.3:7946' }, { address: '203.0.113.7:7946' }],
          },
          mesh: { neighbours: () => [] },
          reports: { offer() {} },
          clock: { now: () => 0 },
        },
        'mark',
      )
      own.set([{ ...SSH, addresses: ADDRESSES.slice(0, 1), rivalHosts: ['n2'] }])
      await setImmediate()
      await own.stop()
      const [[{ reservedAt }], { shared }] = calls()[0].args
      return { reservedAt, shared }
    }
    const reservedAt = async (node: string, publishers: readonly string[]) =>
      (await kept(node, publishers)).reservedAt
    t.same(await reservedAt('n2', []), ADDRESSES, 'before the container starts')
    t.same(await reservedAt('n2', ['later']), ADDRESSES)
    t.equal(await reservedAt('n2', ['git']), undefined)
    t.equal(await reservedAt('n1', []), undefined)
    t.equal((await kept('n2', [], ['10.10.0.7'])).shared, undefined)
    t.same(
      await kept('n2', [], ['10.0.0.2']),
      { reservedAt: ['10.0.0.2', '10.0.0.51'], shared: { address: '10.0.0.2', members: ['203.0.113.7'] } },
      "at the host's own address, the members are told apart from the clients",
    )
  },
)
