import t, { type Test } from 'tap'
import type { Host } from '../real/hosts/host.ts'
import { Hosts, hostsUnavailable } from '../real/hosts/hosts.ts'
import { until } from '../until.ts'
import { debOnHost, PACKAGES } from './built.ts'

const RUN = 'systemctl show --value -p InvocationID constellation'
const FILES = 'sha256sum /etc/constellation/*'
const AS_AFTER_UPGRADE = 'dpkg-reconfigure constellation 2>&1'

t.test('hosts with the Debian package', { skip: hostsUnavailable() ?? false }, async (t) => {
  const hosts = await Hosts.open(PACKAGES)
  t.teardown(() => hosts.close())
  const three = await Promise.all([hosts.boot('n1'), hosts.boot('n2'), hosts.boot('n3')])
  const [n1, n2, n3] = three
  const another = async (name: string) => install(await hosts.boot(name))

  const started = performance.now()
  for (const host of three) await install(host)
  const installed = performance.now()
  const join = await init(n1)
  t.match(await n2.must(join), 'a takeover is manual')
  t.match(await n3.must(join), 'n3 has joined')
  await allWell(n3)
  const since = (start: number) => `${((performance.now() - start) / 1000).toFixed(1)} s`
  process.stderr.write(
    `three hosts are well ${since(started)} after the first apt install, ${since(installed)} after init\n`,
  )

  await t.test('a member may repeat the line', async (t) => {
    const before = await n2.must(`${RUN}; ${FILES}`)
    t.match(await n2.must(join), 'already a member')
    t.equal(await n2.must(`${RUN}; ${FILES}`), before)
  })
  await t.test('hosts that upgrade together restart in turn', (t) => restartInTurn(t, three))
  await t.test('a host with a cluster of its own', async (t) => ownCluster(t, await another('n4'), n2, join))
  await t.test('a host whose name is taken', async (t) => takenName(t, await another('n3'), n3, join))
  await t.test('an upgrade goes on without a leader', async (t) => {
    await n1.must('ip link set eth0 down')
    const before = await n1.must(RUN)
    t.match(await n1.must(AS_AFTER_UPGRADE), 'restarting without it')
    t.not(await n1.must(RUN), before)
  })
})

async function install(host: Host): Promise<Host> {
  await host.must(`sudo apt install -y ${debOnHost()}`)
  return host
}

/** Answers the line for the other hosts. */
async function init(host: Host): Promise<string> {
  return /sudo constellation join \S+/.exec(await host.must('sudo constellation init'))?.[0] ?? 'false'
}

async function allWell(host: Host): Promise<void> {
  const status = async () => (await host.run('constellation status')).out
  const isWell = (text: string) => text.includes('status: all well') && text.match(/ voter /g)?.length === 2
  await until(async () => isWell(await status()), { within: 60_000, why: status })
}

async function refuses(t: Test, host: Host, command: string, why: RegExp): Promise<void> {
  const before = await host.must(FILES)
  t.match(await host.run(command), { code: 1, err: why })
  t.equal(await host.must(FILES), before, 'nothing is written')
}

async function restartInTurn(t: Test, hosts: readonly Host[]): Promise<void> {
  const away = await Promise.all(
    hosts.map(async (host) => {
      t.notMatch(await host.must(AS_AFTER_UPGRADE), /no turn|lost/)
      const at = async (event: string) =>
        Number(await host.must(`systemctl show --value -p ${event}TimestampMonotonic constellation`))
      return [await at('ActiveExit'), await at('ActiveEnter')] as const
    }),
  )
  const times = away.sort(([a], [b]) => a - b).flat()
  t.notOk(times.includes(0), 'each has restarted')
  t.same(
    times,
    times.toSorted((a, b) => a - b),
    'each is back before the next one stops',
  )
  for (const host of hosts) await allWell(host)
}

async function ownCluster(t: Test, host: Host, member: Host, join: string): Promise<void> {
  await refuses(t, member, await init(host), /another cluster, with n1, n3/)
  await host.must('constellation kv put a 1')
  await refuses(t, host, join, /1 key.*kv export.*--discard-own/)
  t.equal((await host.run(join.slice(0, -3))).code, 64, 'a token that was cut')
  // The lock of an upgrade must not count as a key of the user.
  await host.must(`constellation kv delete a; ${AS_AFTER_UPGRADE}`)
  const aside = /had before is in (\S+)\./.exec(await host.must(join))?.[1]
  t.match(await host.must(`ls ${aside}`), 'raft', 'without keys it joins, and its data is moved aside')
}

async function takenName(t: Test, host: Host, holder: Host, join: string): Promise<void> {
  await refuses(t, host, join, /another name with --node/)
  await holder.must('systemctl stop constellation')
  await until(async () => (await host.run(join)).err.includes('--replace'), {
    why: 'join offers the place of the dead node',
  })
  t.match(await host.must(`${join} --replace`), 'n3 has joined')
}
