import t from 'tap'
import { VERSION } from '../../agent/version.ts'
import { dockerHosts, dockerHostsUnavailable } from '../lab/machines/docker-hosts.ts'
import { Hosts } from '../real/hosts/hosts.ts'
import { until } from '../until.ts'
import { debOnHost, PACKAGES } from './built.ts'
import {
  addRepository,
  cutPowerInDpkg,
  LATER,
  provideLaterRelease,
  REFUSED,
  RELEASE,
  STEP,
  TRUST_KEY,
} from './later-release.ts'

const CONFIGURATION = '/etc/constellation/constellation.yaml'
const SITE =
  'docker run -d --restart always -p 8080:80 -l traefik.enable=true -l constellation.service=www nginx'
const VISIT = 'curl -sf -m 2 -o /dev/null -H "Host: www.example.com" 127.0.0.1'
/** Prints a line for each request until the file exists: `served`, or else root's latest task. */
const VISITOR = `until [ -e /run/visited ]; do ${VISIT} && echo served ||
  grep -Po '"verb":"\\K\\w+' /var/lib/constellation-upgrade/answer.json; sleep 0.1; done`
const UPGRADE_MS_MAX = 600_000
// biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query fills these in.
const INSTALLED = "dpkg-query -W -f '${Status} ${Version}' constellation"

t.test('`upgrade` on one server', { skip: dockerHostsUnavailable() ?? false }, async (t) => {
  const hosts = await Hosts.open(PACKAGES, await dockerHosts())
  t.teardown(() => hosts.close())
  const host = await hosts.boot('n1')
  await provideLaterRelease([host])
  await host.must(
    `apt-get install -y ${debOnHost()}; constellation init --no-access --docker --traefik --domain example.com
    constellation kv put colour blue; ${SITE}`,
  )
  await until(() => host.must(VISIT))
  const traefik = (field: string) => host.must(`docker inspect -f '{{${field}}}' constellation-traefik`)
  const upgrade = (file: string) =>
    host.run(`constellation upgrade --yes ${RELEASE}/${file}`, '', UPGRADE_MS_MAX)
  const goBack = () =>
    host.must(`apt-get install -y --allow-downgrades ${debOnHost()}; systemctl restart constellation`)
  const running = async () => JSON.parse(await host.must('curl -sf localhost:8500/api/v1/status')).version

  await t.test('what root does not allow is not installed', async (t) => {
    t.match(await upgrade('later.deb'), { code: 1, err: /it trusts no key/ })
    await host.must(TRUST_KEY)
    for (const [file, err] of Object.entries(REFUSED))
      t.match(await upgrade(`bad/${file}`), { code: 1, err }, file)
    const asUser = `setpriv --reuid nobody --regid nogroup --clear-groups constellation upgrade --yes ${RELEASE}/later.deb`
    t.match(await host.run(asUser), { code: 1, err: /an upgrade installs a package as root/ })
    await host.must(`echo 'upgrade: { allowed: false }' >>${CONFIGURATION}`)
    t.match(await upgrade('later.deb'), { code: 1, err: /upgrade.allowed: false/ })
    await host.must(`sed -i '$d' ${CONFIGURATION}; apt-mark hold constellation`)
    t.match(await upgrade('later.deb'), { code: 1, err: /apt would not install the package: Held/ })
    await host.must('apt-mark unhold constellation')
    t.equal(await host.must(INSTALLED), `install ok installed ${VERSION}`)
  })

  await t.test('the command says that the new agent does not start, and its advice works', async (t) => {
    const failed = await upgrade('bad/broken.deb')
    t.match(
      failed.err,
      `Upgrade steps of ${LATER}:\n  ${STEP}\n\nUpgrade to`,
      'the plan has only the new steps',
    )
    t.match(failed, { code: 1, err: /--allow-downgrades.*does not start/s })
    t.notMatch(await goBack(), 'does not run', 'systemd keeps starting the agent')
    await until(async () => (await host.run('constellation status')).out.includes('has stopped'))
    await host.must('constellation upgrade --abort')
  })

  await t.test('`status` names a newer release, whose upgrade waits for dpkg', async (t) => {
    t.equal(await host.must('systemctl is-active constellation-upgrade-look.timer'), 'active')
    await addRepository([host])
    await host.must('systemctl start constellation-upgrade-look')
    t.match(await host.must('constellation status'), new RegExp(`upgrade +${LATER} is available`))
    await host.must('echo RESTART_ON_UPGRADE=no >/etc/default/constellation')
    const before = await host.must(`cat ${CONFIGURATION}`)
    const busy = host.must(
      `apt-get install -y --reinstall -o DPkg::Pre-Invoke::="touch /run/locked; sleep 20" ${debOnHost()}`,
    )
    await until(() => host.must('ls /run/locked'))
    const former = await traefik('.Id')
    await host.must(`echo 'log: { level: WARN, noColor: true }' >>/etc/constellation/traefik/custom.yml`)
    const visits = host.must(VISITOR, '', UPGRADE_MS_MAX)
    const upgraded = await host.run('constellation upgrade --yes', '', UPGRADE_MS_MAX)
    t.match(upgraded, {
      code: 0,
      out: `n1 runs ${LATER}.`,
      err: /visitors of n1 get no answer for about 10 s/,
    })
    await host.must(`${VISIT}; touch /run/visited`)
    const results = Map.groupBy((await visits).split('\n'), String)
    t.comment(`requests: ${[...results].map(([result, { length }]) => `${length} ${result}`).join(', ')}`)
    t.strictSame([...results.keys()].toSorted(), ['served', 'traefik'], 'only the new Traefik costs requests')
    t.not(await traefik('.Id'), former, 'Traefik is replaced')
    await busy
    t.strictSame([await running(), await host.must(`cat ${CONFIGURATION}`)], [LATER, before])
    await host.must(
      `constellation snapshot inspect /var/lib/constellation/before-upgrades/*-to-${LATER}.snap`,
    )
    await goBack()
  })

  await t.test('a boot finishes what a power cut has interrupted in dpkg', async (t) => {
    await host.must('docker stop constellation-traefik')
    const interrupted = upgrade('later.deb')
    await cutPowerInDpkg(host)
    await interrupted
    await host.boot()
    const journal = () => host.must('journalctl -u constellation-upgrade -n 40')
    await until(async () => (await running()) === LATER, { within: 180_000, why: journal })
    t.match(await host.must(`constellation upgrade --yes ${RELEASE}/later.deb`), `n1 runs ${LATER}`)
    t.equal(await host.must(`${INSTALLED}; dpkg --audit`), `install ok installed ${LATER}`)
    t.equal(await host.must('constellation kv get colour'), 'blue')
    t.equal(await traefik('.State.Status'), 'exited', 'a stopped Traefik stays stopped')
  })
  if (!t.passing()) t.comment(await host.must('journalctl -u constellation-upgrade -n 150'))
})
