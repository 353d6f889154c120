import t from 'tap'
import { Hosts, hostsUnavailable } from '../real/hosts/hosts.ts'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import { debOnHost, PACKAGES } from './built.ts'

/** A service whose reload takes up the page as nobody, and fails for the page `bad`. */
const WEB = `printf '%s\\n' '[Service]' 'User=nobody' 'RuntimeDirectory=web' 'ExecStart=sleep infinity' \\
  'ExecReload=sh -c "! grep -q bad /srv/site/current/page && cp /srv/site/current/page /run/web/"' >/etc/systemd/system/web.service
systemctl daemon-reload; systemctl start web
install -d -m 700 /etc/constellation/files
printf '%s\\r\\n' 'FOLDER=/srv/site' 'COMMAND=sh -c "systemctl reload web"' >/etc/constellation/files/site.env`

/** A second instance for the same source, as an ordinary user with a token. */
const AS_USER = `cd /etc/constellation/files
install -d -o nobody '/srv/my copy'
printf '%s\\n' 'SOURCE=site' 'FOLDER=/srv/my copy' 'OPTIONS=--keep 1' 'CONSTELLATION_HTTP_ADDR=127.0.0.1:8500' >copy.env
echo 'files "site" { policy = "read" }' | constellation access policy create site --rules -
constellation access token create --policy site >copy.token
mkdir /etc/systemd/system/constellation-files@copy.service.d
printf '%s\\n' '[Service]' 'User=nobody' >/etc/systemd/system/constellation-files@copy.service.d/user.conf
systemctl daemon-reload; systemctl enable --now constellation-files@copy`

t.test('the unit of files sync', { skip: hostsUnavailable() ?? false }, async (t) => {
  const hosts = await Hosts.open(PACKAGES)
  t.teardown(() => hosts.close())
  const host = await hosts.boot('n1')
  await host.must(`dpkg -i ${debOnHost()} && constellation init && constellation access enable`)
  await host.must(WEB)
  const push = (text: string) =>
    host.run(`mkdir -p /root/site; echo ${text} >/root/site/page; constellation files push site /root/site`)
  const holds = (path: string, text: string) =>
    until(async () => (await host.run(`cat '${path}'`)).out.trim() === text, {
      why: () => host.must('journalctl -n 40 -u "constellation-files@*"'),
    })
  const shown = (property: string) =>
    host.must(`systemctl show --value -p ${property} constellation-files@site`)

  await t.test('as root it needs no token, reloads a service, and goes back', async (t) => {
    await host.must('systemctl enable --now constellation-files@site')
    await push('one')
    await holds('/run/web/page', 'one')
    t.match(await push('bad'), { code: 1, err: 'went back' })
    await holds('/srv/site/current/page', 'one')
  })

  await t.test('it sits out a restart of the agent', async (t) => {
    const invocation = await shown('InvocationID')
    await host.must('systemctl restart constellation')
    await until(async () => (await push('two')).code === 0)
    await holds('/run/web/page', 'two')
    t.equal(await shown('InvocationID'), invocation)
  })

  await t.test('as a user it takes its token from the credential', async (t) => {
    await host.must(AS_USER)
    await holds('/srv/my copy/current/page', 'two')
    const pid = await host.must('systemctl show --value -p MainPID constellation-files@copy')
    const seen = await host.must(`cat /proc/${pid}/cmdline /proc/${pid}/environ; journalctl`)
    t.notOk(
      seen.includes(await host.must('cat /etc/constellation/files/copy.token')),
      safety('the token is in no argument, variable or log'),
    )
  })

  await t.test('an upgrade restarts it, a removal stops it, and the files outlast a purge', async (t) => {
    const invocation = await shown('InvocationID')
    await host.must(`dpkg -i ${debOnHost()}`)
    t.not(await shown('InvocationID'), invocation)
    t.equal(await shown('ActiveState'), 'active')
    await host.must('dpkg -r constellation')
    t.equal(await shown('ActiveState'), 'inactive')
    await host.must('dpkg -P constellation')
    t.notMatch(await host.must('ls /etc/systemd/system/multi-user.target.wants'), /constellation/)
    await holds('/srv/site/current/page', 'two')
  })
})
