/* What `init` proposes on a rented server, and what `doctor` says about the ports and routes that strangers can reach. */
import assert from 'node:assert/strict'
import type { Finding } from '../../../agent/findings/finding.ts'
import { api } from '../contenders/constellation.ts'
import { asAdmin } from '../lab.ts'
import type { ProjectSite } from '../projects/site.ts'
import { JOIN } from '../quick-start.ts'
import { eventually } from '../scenes.ts'
import { install, internetOf, routedGroup, shown } from './cluster.ts'
import { addressesOf, PLACES, runIn, ZONE } from './internet.ts'

const NAME = `web.${ZONE}`
const N1 = PLACES.n1.address
const N2 = PLACES.n2.address

export const PUBLIC = routedGroup(
  'public',
  'the proposal of init on a rented server, public ports and routes in clear text',
  [
    { what: 'init proposes tunnels only and all hosts as entrances', play: proposal },
    {
      what: 'doctor names a port that a visitor reaches past ufw, until a remedy closes it',
      play: publicPort,
    },
    { what: 'doctor names a route in clear text, until it uses a tunnel', play: clearText },
    { what: 'a host whose firewall keeps visitors out leaves the zone', play: closedEntrance },
    { what: 'a drain ends when the resolver has forgotten the host, whose proxy still serves', play: drain },
  ],
)

async function proposal(site: ProjectSite): Promise<void> {
  const [n1, ...others] = site.lab.hosts
  await install(site)
  // The private address of such a bridge must not be advertised, or no other host could join.
  await n1.must(`docker network create -o com.docker.network.bridge.name=br_back --subnet 10.50.0.0/24 back
    docker run -d --network back nginx`)
  const said = await shown(site, n1, 'init --yes --uses 2')
  assert.match(
    said,
    /tunnels only +this host is public.*all entrances +public DNS points to every healthy host/s,
  )
  for (const host of others)
    await asAdmin(host, `${JOIN.exec(said)?.[0]} ${/like this one, add: (.*)/.exec(said)?.[1]}`)
  await site.voters()
  await eventually('the zone is confirmed', () => site.command('dns apply'))
  await awaitEntrances(site, 'n1', 'n2', 'n3')
  assert.match(await internetOf(site).records(), /^example\.com\.\s+10\s+IN\s+A\s/m)
  assert.match(await site.command('settings get providers.reach.tunnels_only'), /true/)
}

async function publicPort(site: ProjectSite): Promise<void> {
  const [n1, n2] = site.lab.hosts
  const reaches = async (): Promise<boolean> => (await statusAt(site, `${N2}:8080`)) === '200'
  await n2.must(
    'docker run -d --name beside --network host --expose 5432 --no-healthcheck --entrypoint sleep nginx 600',
  )
  await n2.must('ufw deny 8080; docker run -d --name plain -p 8080:80 -p 5353:53/udp nginx')
  await awaitFinding(site, 'port-public', /plain on n2 .*n1 connects to 8080\/tcp at 11.0.2.10/)
  assert.ok(await reaches(), 'Docker bypasses ufw')
  const { out } = await n1.run('constellation doctor')
  await n2.must('docker rm -f beside')
  assert.match(
    out.replace(/\s+/g, ' '),
    /on n2 were not tried[^:]*: "beside" \(host network, exposes [^)]*5432\/tcp\)\./,
  )
  site.options.tell(out)
  assert.match(out, /try\s+5353\/udp/)
  await site.command('settings set providers.reach.public_ports 5353/udp')

  const rule = 'DOCKER-USER -i eth0 -p tcp --dport 80 -j DROP'
  await n2.must(`iptables -I ${rule}`)
  await awaitFinding(site, 'port-public', null)
  assert.equal(await reaches(), false)
  await n2.must(`iptables -D ${rule}`)
  await awaitFinding(site, 'port-public', /publishes 8080\/tcp on/)

  await n2.must('docker rm -f plain; docker run -d --name plain -p 127.0.0.1:8080:80 nginx')
  await eventually('the port answers on its host', () => n2.must('curl -sSf http://127.0.0.1:8080/'))
  await awaitFinding(site, 'port-public', null)
  assert.equal(await reaches(), false)
}

async function clearText(site: ProjectSite): Promise<void> {
  const [, n2] = site.lab.hosts
  const isReadable = async (): Promise<boolean> => {
    const [packets] = await Promise.all([
      runIn(
        ['nsenter', `--net=/proc/${n2.pid}/ns/net`],
        `timeout 4 tcpdump --immediate-mode -lnA -i eth0 src ${N1} || [ $? = 124 ]`,
      ),
      runIn(
        internetOf(site).enterVisitor,
        `for i in $(seq 10); do curl -sSf -m 5 -H 'Host: ${NAME}' -b secret=marmalade http://${N1}/; sleep 0.3; done`,
      ),
    ])
    assert.ok(packets.includes(N1), 'tcpdump has seen nothing')
    return packets.includes('marmalade')
  }
  await site.command('settings set providers.reach.tunnels_only false providers.reach.public_ports 8081')
  await n2.must(
    `docker run -d --name web -p 8081:80 -l traefik.enable=true -l 'traefik.http.routers.web.rule=Host(\`${NAME}\`)' nginx`,
  )
  const found = await awaitFinding(
    site,
    'route-clear-text',
    /Traefik on n1 and n3 connects to 11.0.2.10:8081/,
  )
  await eventually("the visitor's cookie can be read between the hosts", async () =>
    assert.ok(await isReadable()),
  )
  await asAdmin(n2, found?.remedy.split('`')[1] ?? 'false')
  await awaitFinding(site, 'route-clear-text', null)
  await eventually('the cookie is encrypted', async () => assert.equal(await isReadable(), false))
  await site.well()
}

async function closedEntrance(site: ProjectSite): Promise<void> {
  const [n1, , n3] = site.lab.hosts
  const rule = 'INPUT -i eth0 -p tcp -m multiport --dports 80,443 -j DROP'
  await n3.must(`iptables -I ${rule}`)
  await awaitEntrances(site, 'n1', 'n2')
  assert.match(await shown(site, n1, 'dns status'), /n3 +no .*the firewall of n3/)
  await n3.must(`iptables -D ${rule}`)
  await awaitEntrances(site, 'n1', 'n2', 'n3')
}

async function drain(site: ProjectSite): Promise<void> {
  const [, n2] = site.lab.hosts
  const resolved = async (): Promise<string[]> =>
    (await runIn(internetOf(site).enterVisitor, `dig +short @127.0.0.1 ${NAME}`)).split('\n').sort()
  assert.ok((await resolved()).includes(N1))
  assert.match(await shown(site, n2, 'drain n1'), /waiting: resolvers may send visitors to n1.*drained: n1/s)
  assert.deepEqual(await resolved(), [N2, PLACES.n3.address])
  assert.equal(await statusAt(site, N1), '200')
  await site.command('uncordon n1')
  await awaitEntrances(site, 'n1', 'n2', 'n3')
}

/** Waits until n1 reports one finding with this code whose text matches, or with null until it reports none. */
function awaitFinding(site: ProjectSite, code: string, seen: RegExp | null): Promise<Finding | undefined> {
  return eventually(`${code} is ${seen ?? 'gone'}`, async () => {
    const { findings } = await api<{ findings: Finding[] }>(site.lab.hosts[0], 'findings?probe=true')
    const found = findings.filter((each) => each.code === code)
    assert.equal(found.length, seen === null ? 0 : 1, JSON.stringify(findings))
    assert.match(found[0]?.seen ?? '', seen ?? /^$/)
    return found[0]
  })
}

function awaitEntrances(site: ProjectSite, ...names: string[]): Promise<void> {
  return eventually(`the apex points to ${names}`, async () => {
    const found = await runIn(
      internetOf(site).enterNameServer,
      `dig +short @127.0.0.1 ${ZONE} A ${ZONE} AAAA`,
    )
    assert.deepEqual(found.split('\n').sort(), names.flatMap((name) => addressesOf({ name })).sort())
  })
}

/** Returns the HTTP status that the visitor gets; `000` without an answer. */
function statusAt(site: ProjectSite, place: string): Promise<string> {
  return runIn(
    internetOf(site).enterVisitor,
    `curl -s -m 3 -o /dev/null -w '%{http_code}' -H 'Host: ${NAME}' http://${place}/ || :`,
  )
}
