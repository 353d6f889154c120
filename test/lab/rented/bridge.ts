/* Traefik and clients in bridge networks, which cannot reach the loopback of their host. */
import assert from 'node:assert/strict'
import { runCommand } from '../../real/command.ts'
import type { Host } from '../../real/hosts/host.ts'
import type { Found } from '../contender.ts'
import { WITHOUT_NEWER_OPTIONS } from '../machines/docker-hosts.ts'
import { eventually, type Scene } from '../scenes.ts'
import { INTERNET, type RentedSite, reboot } from './site.ts'
import { answers } from './standard.ts'

const RANGE = '198.18.0.0/15'
const CONFIG = '/etc/constellation/constellation.yaml'
const DB = `docker run -d --restart always --hostname db -l constellation.enable=true -l constellation.service=db \
  -l constellation.any=true nginx`
/** As docs/reference/dns.md has it. */
const DNS_FOR_CONTAINERS = `sed -i s/127.0.0.1:8600/172.17.0.1:53/ ${CONFIG}
  mkdir -p /etc/systemd/system/constellation.service.d; cd /etc/systemd/system/constellation.service.d
  printf '%s\\n' '[Unit]' After=docker.service '[Service]' CapabilityBoundingSet=CAP_NET_BIND_SERVICE \
    AmbientCapabilities=CAP_NET_BIND_SERVICE PrivateUsers=no >dns.conf
  systemctl daemon-reload; systemctl restart constellation`
/** The BusyBox of the image cannot resolve names, so the container borrows the curl of its host. */
const CLIENT = `docker run --rm --network clients --dns 172.17.0.1 -v /usr:/usr:ro -v /lib:/lib:ro \
  -l constellation.reach.services=db nginx curl -sSf -m 4 http://db.any.constellation:8513/`

export const BRIDGE: readonly Scene<RentedSite>[] = [
  {
    what: 'a Traefik in a bridge network cannot reach 127.0.0.0/8: `status` says so',
    async play({ server }) {
      await ownTraefik(server)
      await finds(server, 'traefik-in-bridge')
    },
  },
  {
    what: '`setup --bridge` on one host after the other: the last moves the range, and that Traefik answers',
    async play(site) {
      const [first, second] = site.homes
      const setUp = (host: Host) => host.must('constellation setup --bridge --verbose')
      assert.match(await setUp(site.server), /Added a local route.*on home1, home2 too/s)
      assert.match(await setUp(first), /on home2 too/)
      await answers(first)
      assert.match(await setUp(second), /Set providers.reach.range to 198.18/)
      assert.match(await site.served(), /\/\/198\.18\./)
      assert.match(await setUp(first), /^Nothing to change/)
      assert.match(
        await first.must('grep CapEff /proc/$(systemctl show -P MainPID constellation)/status'),
        /\s0+$/,
      )
      await site.well()
    },
  },
  {
    what: 'a container on the server reaches one at home as `db.any.constellation`',
    async play({ server, homes }) {
      await homes[0].must(DB)
      await server.must(`${DNS_FOR_CONTAINERS}; docker network create clients`)
      assert.equal(await eventually('the client is served', () => server.must(CLIENT)), 'nginx in db')
    },
  },
  { what: 'a neighbour who routes the range to the server gets no answer', play: neighbour },
  {
    what: 'a route that was deleted is a finding, and `setup` mends it',
    async play(site) {
      const [home] = site.homes
      await home.must(`ip route delete local ${RANGE} dev lo`)
      await finds(site.server, 'local-route-missing')
      assert.match(await home.must('constellation setup'), /^Added a local route/)
      await site.served()
      await site.well()
    },
  },
  {
    what: 'the route is back after a reboot',
    async play(site) {
      await reboot(site.server)
      await site.served()
      await eventually('the client is served', () => site.server.must(CLIENT))
    },
  },
  { what: 'a host that joins later gets the route, unless it routes that range elsewhere', play: joinLater },
  { what: '`init --bridge` gives a new cluster the range from its start', play: initBridge },
]

/** Replaces the managed Traefik by that of `traefik config --bridge`, and leaves out the step that gives it the route. */
async function ownTraefik(host: Host): Promise<void> {
  await host.must(`docker rm -f constellation-traefik; mkdir /root/own; cd /root/own
    for file in traefik.yml compose.yaml; do constellation traefik config $file --bridge >$file; done
    grep -q 'constellation setup --bridge' traefik.yml
    sed -n 's/^# *tls:/tls:/p' traefik.yml >>${CONFIG}; systemctl restart constellation`)
  await eventually('the agent has a certificate', () =>
    host.must('constellation tls ca >/root/own/constellation-ca.pem'),
  )
  await host.must(`cd /root/own; token=$(constellation access token create --policy builtin/traefik)
    sed -i "s/Bearer TOKEN/Bearer $token/; ${WITHOUT_NEWER_OPTIONS}" traefik.yml; docker compose up -d`)
}

/** The kernel of the server takes the neighbour's connections, so it is the agent that has to refuse them. */
async function neighbour(site: RentedSite): Promise<void> {
  const tunnel = /http:\/\/198\.18\.[\d.]+:\d+/.exec(await site.served())?.[0] ?? ''
  const any = /198\.19\.[\d.]+/.exec(
    await site.server.must('constellation resolve db.any.constellation'),
  )?.[0]
  const [program = '', ...words] = await site.network.connect('neighbour', INTERNET.neighbour)
  const run = (script: string) => runCommand(program, [...words, 'sh', '-ec', script])
  assert.equal((await run(`ip route add ${RANGE} via ${INTERNET.server}`)).code, 0)
  for (const url of [tunnel, `http://${any}:8513`]) {
    const curl = `curl -sSv --noproxy '*' -m 3 ${url}`
    assert.match(await site.server.must(curl), /^nginx in/)
    const { out, err } = await run(curl)
    assert.equal(out, '')
    assert.match(err, /reset by peer|Empty reply/)
  }
}

async function joinLater(site: RentedSite): Promise<void> {
  const host = await site.network.boot('late', { address: '203.0.113.12', gateway: INTERNET.gateway })
  await host.must('dpkg -i /mnt/constellation_*.deb; ip route add 198.19.4.0/24 dev eth0')
  assert.match((await host.run(site.invitation)).err, /this host routes 198.19.4.0\/24 to eth0/)
  await host.must('ip route delete 198.19.4.0/24')
  assert.match(await host.must(`${site.invitation} --verbose`), /Added a local route/)
  site.members.push(host)
  await site.served()
  await site.well()
}

async function initBridge({ network }: RentedSite): Promise<void> {
  const host = await network.boot('alone', { address: '203.0.113.13', gateway: INTERNET.gateway })
  await host.must('dpkg -i /mnt/constellation_*.deb')
  const said = await host.must(
    'constellation init --docker --traefik --bridge --domain example.com --verbose',
  )
  assert.equal(said.match(/Set providers.reach.range/g)?.length, 1, said)
  await host.must('docker run -d -l traefik.enable=true -l constellation.service=www nginx')
  await answers(host)
  assert.match(await host.must('constellation traefik'), /\/\/198\.18\./)
}

function finds(host: Host, code: string): Promise<void> {
  return eventually(`${host.name} finds ${code}`, async () => {
    const findings: Found[] = JSON.parse((await host.run('constellation status --json')).out).findings
    assert.deepEqual(
      findings.map((each) => each.code),
      [code],
      JSON.stringify(findings),
    )
  })
}
