import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ApiClient } from '../../../../agent/cli/api-client.ts'
import { checkCommit, withFlags } from '../../../../agent/cli/setup/cluster-values.ts'
import { readSeen } from '../../../../agent/cluster/settings/record.ts'
import { DROP_IN } from '../../../../agent/features/load-balancer/setup.ts'
import { ROOT } from '../../../docs/pages.ts'
import { configOf, nodesWith, recordOf } from '../../cluster/settings/nodes.ts'
import { TABLES } from '../../tables.ts'
import { runInProcess } from '../run.ts'

const FLAGS = TABLES.setups.flatMap(({ flags }) => flags)

/** A host without the unit, whose agent has not run. */
function hostWith(t: Test, yaml = '') {
  const folder = t.testdir({
    'c.yaml': `data_dir: data\nmesh: { advertise: "127.0.0.1:1", listen: "127.0.0.1:1" }\n${yaml}`,
  })
  const config = join(folder, 'c.yaml')
  return {
    init: (...flags: string[]) => runInProcess(['init', '--config', config, ...flags]),
    files: () => [readFileSync(config, 'utf8'), ...readdirSync(folder)],
    proposed: () =>
      Object.entries(readSeen(join(folder, 'data'), t.fail).settings).map(
        ([name, { value }]) => `${name}=${value}`,
      ),
  }
}

t.test(
  'every init leaves the defaults of a new cluster, and a repeated one may correct a flag',
  async (t) => {
    const { init, proposed } = hostWith(t)
    t.match(await init('--verbose'), { code: 0, out: 'Set providers.traefik.retries to true for all hosts.' })
    t.strictSame(proposed(), [
      'providers.reach.containers=labelled',
      'providers.traefik.retries=true',
      'providers.traefik.loopback_ports=',
    ])
    for (const flags of [['--domain', 'exmaple.com'], ['--domain', 'example.com'], []]) await init(...flags)
    t.strictSame(proposed(), [
      'providers.reach.containers=labelled',
      'providers.traefik.retries=true',
      'providers.traefik.loopback_ports=',
      'providers.traefik.domain=example.com',
    ])
  },
)

t.test('--no-access is what a script gets without a flag', async (t) => {
  const { init, proposed } = hostWith(t)
  t.match(await init('--no-access'), { code: 0, err: /^$/ })
  t.strictSame(proposed(), [
    'providers.reach.containers=labelled',
    'providers.traefik.retries=true',
    'providers.traefik.loopback_ports=',
  ])
})

t.test('--yes says that it cannot do more without the unit, and lists no single change', async (t) => {
  const { code, out } = await hostWith(t).init('--yes')
  t.equal(code, 0)
  t.match(out, /^warning: without the systemd unit.*start the agent yourself/s)
  t.notMatch(out, /^(Set|Wrote) /m)
})

t.test('a default does not override the file', async (t) => {
  const { init, proposed } = hostWith(
    t,
    'providers: { reach: { containers: all }, traefik: { retries: false, loopback_ports: [3000] } }',
  )
  t.equal((await init()).code, 0)
  t.strictSame(proposed(), [])
})

t.test('a refused init changes nothing, and says what to do', async (t) => {
  const { init, files } = hostWith(t, 'providers: { traefik: { domain: mine.example } }')
  const before = files()
  for (const [flags, code, err] of [
    ['--access', 1, /--access needs the systemd unit.*constellation access enable/],
    ['--projects', 1, /--projects needs the systemd unit.*set providers.docker.projects/],
    ['--docker', 1, /--docker needs the systemd unit.*set providers.docker/],
    ['--traefik', 1, /--traefik needs the systemd unit.*constellation traefik config/],
    ['--address 192.0.2.50', 1, /--address needs the systemd unit.*CAP_NET_ADMIN/],
    ['--address 192.0.2.50/24', 64, /--address: .*write 192.0.2.50/],
    ['--domain https://example.com', 64, /--domain: /],
    ['--domain example.com', 1, /is mine.example already.*c\.yaml:3/],
    ['--traefik-image traefik:v3.6.9', 64, /needs --traefik/],
    ['--traefik --traefik-image=--privileged', 64, /an image such as/],
  ] as const) {
    t.match(await init(...flags.split(' ')), { code, err }, flags)
    t.strictSame(files(), before, flags)
  }
})

t.test('a flag replaces no value of the cluster', (t) => {
  const own = configOf(t.testdir(), '')
  const record = recordOf({ 'lb.address': ['192.0.2.1', '192.0.2.2'] })
  t.strictSame(withFlags(record, own, FLAGS, { address: '192.0.2.2' }), { record, changes: [] })
  t.throws(() => withFlags(record, own, FLAGS, { address: '192.0.2.3' }), /settings set lb.address 192.0.2.3/)
  t.end()
})

t.test('a flag overrides the file of no other node', async (t) => {
  const { address } = await nodesWith(t, '', 'providers: { traefik: { domain: theirs.example } }', '')
  const check = (value: string) =>
    checkCommit(new ApiClient(address, 'test'), [
      { name: 'providers.traefik.domain', value, before: null, needsRestart: false },
    ])
  await t.rejects(check('example.com'), /n2 has providers.traefik.domain theirs.example/)
  await t.resolves(check('theirs.example'))
})

t.test('setup writes the drop-in that the package ships', (t) => {
  t.equal(DROP_IN, readFileSync(join(ROOT, 'systemd/floating-address.conf'), 'utf8'))
  t.end()
})
