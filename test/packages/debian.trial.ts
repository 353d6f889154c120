import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ROOT } from '../../scripts/package/files.ts'
import { executable } from '../real/executable.ts'
import type { Host } from '../real/hosts/host.ts'
import { Hosts, hostsUnavailable } from '../real/hosts/hosts.ts'
import { until } from '../until.ts'
import { ARCHITECTURE, built } from './built.ts'

const CONFIG = '/etc/constellation/constellation.yaml'
const RUN = 'systemctl show --value -p InvocationID constellation'
const STATE = 'systemctl show --value -p ActiveState -p UnitFileState constellation | xargs'
const INSTALL = 'dpkg --force-confold -i /mnt/this.deb 2>&1'
const AS_AFTER_UPGRADE = 'dpkg-reconfigure constellation 2>&1'
/** A later release, whose configuration file differs. */
const MAKE_NEXT = `cd /root; dpkg-deb -R /mnt/this.deb next; sed -i '/^Version/s/$/+1/' next/DEBIAN/control
  echo '# new' >>next${CONFIG}; dpkg-deb -Znone -b next next.deb; rm -r next`

t.test('the Debian package on one host', { skip: hostsUnavailable() ?? false }, async (t) => {
  const shared = mkdtempSync(join(tmpdir(), 'cst-deb-'))
  cpSync(built(`_${ARCHITECTURE}.deb`), join(shared, 'this.deb'))
  cpSync(await executable(), join(shared, 'dist/constellation'))
  for (const path of ['scripts/install.sh', 'systemd'])
    cpSync(join(ROOT, path), join(shared, path), { recursive: true })
  const hosts = await Hosts.open(shared)
  t.teardown(async () => {
    await hosts.close()
    rmSync(shared, { recursive: true })
  })
  const host = await hosts.boot('n1')
  await t.test('installing starts nothing', (t) => installs(t, host))
  await t.test('an upgrade restarts the agent and keeps its files', (t) => upgrades(t, host))
  await t.test('a reload needs no package beyond the dependencies', (t) => reloads(t, host))
  await t.test('remove keeps the data, purge deletes it', (t) => leaves(t, host))
  await t.test('a host of install.sh is told how to switch', (t) => switches(t, host))
  await t.test('it installs where systemd is missing', async (t) => withoutSystemd(t, await hosts.boot('n2')))
  await t.test('only the bare executable runs without libatomic', async (t) =>
    withoutLibatomic(t, await hosts.boot('n3')),
  )
})

async function installs(t: Test, host: Host): Promise<void> {
  await host.must('groupadd docker')
  t.match(await host.must(INSTALL), /constellation init\n.*constellation join.*\n.*init offers.*Docker/)
  t.match(await host.run('systemctl start constellation'), { code: 1, err: 'Assertion failed' }, 'too early')
  t.equal(await host.must(STATE), 'inactive disabled')
  t.equal(await host.must('find /etc/systemd -name "constellation*"'), '', 'no unit is enabled')
  t.equal(
    await host.must('find /etc/constellation /var/lib/constellation -type f'),
    CONFIG,
    'no key, no data',
  )
  t.match((await host.run('constellation doctor 2>&1')).out, 'constellation init')
  t.equal(await host.must('id -Gn constellation'), 'constellation')
  t.equal(await host.must(`stat -c '%a %U:%G' ${CONFIG}`), '640 root:constellation')
  t.equal(await host.must('dpkg --verify constellation'), '')
  t.equal(
    await host.must(
      'systemd-analyze verify --man=no $(dpkg -L constellation | grep -E "(service|timer)$") 2>&1',
    ),
    '',
  )
  const files = (await host.must('find $(dpkg -L constellation) -maxdepth 0 -type f -size +0')).split('\n')
  const conffiles = await host.must('cat /var/lib/dpkg/info/constellation.conffiles')
  t.same(
    conffiles.split('\n'),
    files.filter((file) => file.startsWith('/etc/')),
  )
  for (const name of [
    'completions/constellation',
    '_constellation',
    '.fish',
    'constellation-join.1.gz',
    'copyright',
  ]) {
    t.ok(
      files.some((file) => file.endsWith(name)),
      name,
    )
  }
}

async function upgrades(t: Test, host: Host): Promise<void> {
  await host.must(`constellation init; constellation kv put greeting hello; ${MAKE_NEXT}`)
  const sums = `sha256sum ${CONFIG} /etc/constellation/cluster.key`
  const [files, first] = [await host.must(sums), await host.must(RUN)]
  t.notMatch(await host.must('dpkg --force-confold -i /root/next.deb 2>&1'), /no turn|lost/)
  const second = await host.must(RUN)
  t.not(second, first, 'restarted')
  t.equal(await host.must(sums), files)
  t.equal(await host.must('constellation kv get greeting'), 'hello')

  await host.must(`echo 'no_such_setting: 1' >>${CONFIG}`)
  t.match(await host.must(AS_AFTER_UPGRADE), /no_such_setting.*would not start/s)
  await host.must(`sed -i '$d' ${CONFIG}; sed -i s/=yes/=no/ /etc/default/constellation`)
  t.match(await host.must(AS_AFTER_UPGRADE), 'RESTART_ON_UPGRADE is no')
  t.equal(await host.must(RUN), second, 'neither restarts it')
  await host.must('sed -i s/=no/=yes/ /etc/default/constellation')
}

async function reloads(t: Test, host: Host): Promise<void> {
  await host.must('dpkg --remove procps')
  t.equal((await host.run('systemctl reload constellation')).code, 0)
  await until(() => host.must(`journalctl -u constellation | grep -F '"changed":[]'`))
}

async function leaves(t: Test, host: Host): Promise<void> {
  await host.must('dpkg --remove constellation')
  t.equal(
    await host.must('find /proc -ignore_readdir_race -maxdepth 1 -user constellation'),
    '',
    'the agent has ended',
  )
  t.match(await host.must(INSTALL), 'does not run')
  t.equal(await host.must(STATE), 'inactive enabled')
  t.equal(await host.must('constellation init >&2; constellation kv get greeting'), 'hello')
  const pool = '/var/lib/constellation-projects/.pools/shop.main.1'
  await host.must(`mkdir -p ${pool} /etc/systemd/system/constellation.service.d; echo data >${pool}/image
    cp /usr/share/constellation/floating-address.conf /etc/systemd/system/constellation.service.d`)
  t.match(
    await host.must('dpkg --purge constellation'),
    new RegExp(`Warning: .*\\n  ${pool}\\n[^]*leaving\\.md`),
  )
  t.equal(await host.must(`cat ${pool}/image; rm -r /var/lib/constellation-projects`), 'data')
  t.equal(await host.must('find /etc /usr /var -iname "*constellation*"'), '')
  t.equal(await host.must('id -un constellation'), 'constellation', 'the user stays')
}

async function switches(t: Test, host: Host): Promise<void> {
  await host.must('/mnt/scripts/install.sh; constellation init; constellation kv put from script')
  const said = await host.must(INSTALL)
  t.match(said, 'hides the unit of this package')
  await host.must(said.match(/^ {2}sudo .*/gm)?.join('\n') ?? 'false')
  t.match(await host.must('systemctl show -p ExecStart constellation'), 'path=/usr/bin/constellation ')
  t.equal(await host.must(STATE), 'active enabled')
  t.equal(await host.must('constellation init >&2; constellation kv get from'), 'script')
}

async function withoutLibatomic(t: Test, host: Host): Promise<void> {
  await host.must('dpkg --remove libatomic1')
  t.match(await host.run(INSTALL), { code: 1, out: /depends on libatomic1/ })
  t.match(await host.run('constellation version'), { code: 127, err: /libatomic\.so\.1/ })
  await host.must('dpkg --purge constellation; /mnt/scripts/install.sh')
  await host.must('constellation init; constellation kv put greeting hello')
  t.equal(await host.must('constellation kv get greeting'), 'hello')
}

async function withoutSystemd(t: Test, host: Host): Promise<void> {
  await host.must('rm -r /run/systemd/system /bin/systemctl /bin/systemd-sysusers /bin/systemd-tmpfiles')
  t.match(await host.must(INSTALL), 'installed and not started')
  t.equal(await host.must(`stat -c '%a %U' /var/lib/constellation`), '700 constellation')
  t.equal((await host.run('dpkg --purge constellation')).code, 0)
}
