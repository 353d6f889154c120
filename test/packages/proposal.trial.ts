import t from 'tap'
import { dockerHostsUnavailable, mixedHosts } from '../lab/machines/docker-hosts.ts'
import { Hosts } from '../real/hosts/hosts.ts'
import { debOnHost, PACKAGES } from './built.ts'

const COMPOSE = 'services: { web: { image: nginx, ports: ["80:80"] } }'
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

    await host.must(`docker stop app-web-1; ${/sudo constellation setup .*/.exec(said)?.[0]}`)
    await host.must('constellation deploy /root/app --domain app.example.com')
    t.match(await host.must('curl -sf -H "Host: app.example.com" 127.0.0.1'), 'nginx', 'the advice works')
    t.match(await host.must('ufw status'), /7946\/tcp.*80\/tcp/s)
    t.notMatch(await host.must('constellation init --yes'), /^(Left out|Set up)/m, 'nothing is left to do')

    t.notMatch((await host.run('constellation invite')).err, 'warning')
    t.match(await host.run('ufw delete allow 7946/tcp; constellation invite'), {
      out: /constellation join \S+$/m,
      err: /no rule for TCP 7946.*setup --open-ports" on this host/,
    })
  },
)
