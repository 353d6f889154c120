import t from 'tap'
import { dockerHostsUnavailable, mixedHosts } from '../lab/machines/docker-hosts.ts'
import { Hosts } from '../real/hosts/hosts.ts'
import { until } from '../until.ts'
import { debOnHost, PACKAGES } from './built.ts'

const COMPOSE = 'services: { web: { image: nginx, ports: ["80:80"] } }'
const UNPUBLISHED = 'services: { web: { image: nginx, expose: [80] } }'
const DEPLOY = 'constellation deploy /root/app --domain app.example.com'
const VISIT = '-H "Host: app.example.com"'
const HIDE_DOCKER = 'mv /run/docker.sock /run/hidden; trap "mv /run/hidden /run/docker.sock" EXIT'
const ON_TERMINAL = 'script -qec "constellation init" /dev/null'

t.test(
  'init on a server with ufw, several addresses and a site on port 80',
  { skip: dockerHostsUnavailable() ?? false },
  async (t) => {
    const [, withUfw] = await mixedHosts()
    const hosts = await Hosts.open(PACKAGES, withUfw)
    t.teardown(() => hosts.close())
    const host = await hosts.boot('n1')
    await host.must(`dpkg -i ${debOnHost()}; ufw --force enable
    ip address add 203.0.113.5/24 dev eth0; ip address add 10.1.0.1/24 dev eth0`)
    await host.must('mkdir /root/app; cd /root/app; cat >compose.yaml; docker compose up -d', COMPOSE)

    t.match(await host.run(`${HIDE_DOCKER}; ${ON_TERMINAL}`, 'n\n'), {
      code: 1,
      out: /Left out:\s+Docker +no Docker answers.*Traefik +needs --docker\s+projects +needs --docker/s,
    })
    t.equal(await host.must('ufw status'), 'Status: active', 'declining opens no port')

    const said = await host.must(ON_TERMINAL, '\n')
    t.comment(said)
    t.match(said, /at 10.0.0.1:7946\s+this host also has 203.0.113.5 \(eth0\) and 10.1.0.1 \(eth0\);/)
    t.match(said, /Left out:\s+Traefik +port 80 is in use by the container app-web-1/)
    t.match(await host.must('curl -sf 127.0.0.1'), 'nginx', 'the site still answers')

    t.match(await host.run(DEPLOY), {
      code: 75,
      out: /Downtime:.*no visitor reaches the project until Traefik runs/s,
      err: /^Not done: .*nothing serves app.example.com.*setup --traefik --open-ports/ms,
    })
    t.match((await host.run('constellation status')).out, /^app is down: nothing serves app.example.com/)
    t.match(await host.must('constellation projects'), /^app +down .*nothing serves/m)

    const back = 'constellation deploy /root/app --remove-domain app.example.com'
    t.match(await host.must(`${back}; curl -sf 127.0.0.1`), 'nginx', 'the project has port 80 again')
    const offered = await host.must(`script -qec "${DEPLOY}" /dev/null`, '\n')
    t.comment(offered)
    t.match(offered, /Start Traefik on this host.*Done.*http:..app.example.com/s)
    t.match(await host.must(`curl -sf ${VISIT} 127.0.0.1`), 'nginx', 'the advice works')
    t.match(await host.must('constellation projects'), /^app +running/m)
    t.match(await host.must('ufw status'), /7946\/tcp.*80\/tcp/s)
    t.notMatch(await host.must('constellation init --yes'), /^(Left out|Set up)/m, 'nothing is left to do')

    const invited = await host.run('constellation invite')
    t.notMatch(invited.err, 'warning')
    const second = await hosts.boot('n2')
    await second.must(`dpkg -i ${debOnHost()}; ufw --force enable`)
    const [line] = /sudo constellation join \S+$/m.exec(invited.out) ?? ['false']
    t.match(
      await second.must(`script -qec "${line}" /dev/null`, '\n'),
      /Docker .*Traefik .*projects .*firewall +ufw lets in.*Go ahead.*n2 has joined/s,
      'a line that a script got is pasted on a terminal',
    )
    t.match(
      await until(() => host.must(`curl -sf -m 2 ${VISIT} ${second.address}`)),
      'nginx',
      'the line works',
    )

    t.match(await host.run('ufw delete allow 7946/tcp; constellation invite'), {
      out: /constellation join \S+$/m,
      err: /no rule for TCP 7946.*setup --open-ports" on this host/,
    })

    // The first host is rebuilt, and gets its former user data.
    await host.must(`systemctl stop constellation; rm /etc/constellation/cluster.key /etc/constellation/*.founded
      find /var/lib/constellation -mindepth 1 -delete; constellation invite prepare 10.0.0.1 >/root/invitation`)
    t.match(await host.run('constellation init --invitation /root/invitation --open-ports'), {
      code: 1,
      err: /the agent at 10.0.0.2 looks for this host/,
    })

    // A plain init does not wait for them, and the first deploy tells.
    await host.must('constellation init --docker --projects')
    await until(async () =>
      /agents of another cluster.*10.0.0.2/.test((await host.run('constellation status')).out),
    )
    await host.must('mkdir /root/new; cat >/root/new/compose.yaml', 'services: { web: { image: nginx } }')
    t.match(await host.run('script -qec "constellation deploy /root/new" /dev/null', '\n'), {
      code: 1,
      out: /Deploy it here.*nothing has changed/s,
    })
    t.match(await host.must('constellation deploy /root/new 2>&1'), /agents of another cluster/)
    t.match(await host.run(line), { code: 1, err: /with the projects new\./ })

    // Over ssh without a terminal, the first `init` sets up only the agent.
    const scripted = await hosts.boot('n3')
    t.match(await scripted.must(`dpkg -i ${debOnHost()}; constellation init`), /only the agent.*init --yes/)
    await scripted.must('constellation init --yes')
    await scripted.must('mkdir /root/app; cat >/root/app/compose.yaml', UNPUBLISHED)
    t.match(await scripted.must(`${DEPLOY}; curl -sf ${VISIT} 127.0.0.1`), /Done.*nginx/s, 'it has tunnels')
  },
)
