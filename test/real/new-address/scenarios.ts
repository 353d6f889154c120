import assert from 'node:assert/strict'
import { parseToken } from '../../../agent/cluster/joining/token.ts'
import { until } from '../../until.ts'
import type { Host, Lab } from '../broken-setups/lab.ts'
import { ask, cluster, FILE, logs, prints, renumber, together } from './steps.ts'

const DOCTOR = 'constellation doctor --quiet'

/** What happens to the addresses of hosts that `init` and `join` have set up. Each throws if the agents do not cope. */
export const SCENARIOS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  'a host boots with another address, and one gets another while it runs': async ({ n1, n2, n3 }) => {
    await cluster(
      [n1, n2, n3],
      ({ ip }) => `providers: { traefik: {} }\ntls: { auto: true, listen: "${ip}:8501" }`,
    )
    await n3.register({
      Name: 'web',
      Port: 80,
      Tags: ['traefik.enable=true', 'traefik.http.routers.web.rule=Host(`a.test`)'],
    })
    const before = await until(async () => ((await voters(n1)).length === 3 ? voters(n1) : null))
    const file = await n3.output(`cat ${FILE}`)

    await n3.kill('SIGTERM')
    await renumber(n3, '10.0.0.13')
    n3.launch()
    await together([
      [n1, n1.ip],
      [n2, n2.ip],
      [n3, '10.0.0.13'],
    ])
    await prints(n1, 'curl -s 127.0.0.1:8500/v1/status/peers', /"10\.0\.0\.13:7946"/)
    await prints(n1, 'curl -s 127.0.0.1:8500/v1/catalog/service/web', /"Address":"10\.0\.0\.13"/)
    await prints(n1, 'constellation resolve web.service.constellation', /10\.0\.0\.13/)
    await prints(n2, 'curl -s 127.0.0.1:8500/api/v1/traefik', /http:\/\/10\.0\.0\.13:80/)
    await n1.must('constellation tls ca >/srv/ca.pem')
    await prints(n1, 'curl -sS --cacert /srv/ca.pem https://10.0.0.13:8501/v1/status/leader', /:7946"/)
    const { token } = JSON.parse(await n3.output('constellation invite --json'))
    assert.deepEqual(parseToken(token).addresses.toSorted(), [
      '10.0.0.13:7946',
      '10.0.0.1:7946',
      '10.0.0.2:7946',
    ])
    assert.match(await n3.output(`constellation join ${token}`), /n3 is already a member/)
    assert.doesNotMatch(await n3.output('constellation reload'), /listen/)

    await renumber(n1, '10.0.0.11')
    await together([
      [n1, '10.0.0.11'],
      [n2, n2.ip],
      [n3, '10.0.0.13'],
    ])
    assert.deepEqual(await voters(n2), before)
    assert.equal(await n3.output(`cat ${FILE}`), file)
    await prints(n1, 'constellation doctor', /^ok +mesh .*10\.0\.0\.11 in place of 10\.0\.0\.1\b/m)
    assert.doesNotMatch(await n1.output(DOCTOR), /mesh/)
  },

  'two hosts swap addresses while the third is off, and then all three change': async ({ n1, n2, n3 }) => {
    await cluster([n1, n2, n3])
    await until(async () => (await voters(n1)).length === 3)
    const reboot = async (...places: readonly (readonly [Host, string])[]): Promise<void> => {
      await Promise.all([n1, n2, n3].map((host) => host.kill()))
      await Promise.all(places.map(([host, ip]) => renumber(host, ip)))
      for (const [host] of places) host.launch()
    }
    await reboot([n1, n2.ip], [n2, n1.ip])
    await together([
      [n1, n2.ip],
      [n2, n1.ip],
    ])

    const places = [
      [n1, '10.0.0.21'],
      [n2, '10.0.0.22'],
      [n3, '10.0.0.23'],
    ] as const
    await reboot(...places)
    const said = await prints(
      n3,
      'constellation status',
      /alone-after-move.*\n.*constellation reconnect ADDRESS/,
    )
    assert.doesNotMatch(said, /no-quorum/)
    await Promise.all([n1.answers('healthz'), n2.answers('healthz')])
    await n3.must('constellation reconnect 10.0.0.21 10.0.0.22')
    await together(places)
  },

  'an address that is late is waited for, and a clone does not take the place of its original': async ({
    n1,
    n2,
    n4,
  }) => {
    await cluster([n1, n2])
    await n2.kill('SIGTERM')
    await n4.must(
      `cp -a /srv/n2 /srv/n4; sed s,/srv/n2,/srv/n4, /etc/netns/n2/constellation/constellation.yaml >${FILE}`,
    )
    n4.launch()
    await n2.must(`ip -4 address flush dev eth0; ip address add 203.0.113.9/24 dev eth0; ip address add 10.0.0.50/32 dev eth0
      ip link add docker0 type veth peer name eth1; ip link set docker0 up; ip link set eth1 up
      ip address add 172.17.0.1/16 dev docker0; ip address add 192.168.5.2/24 dev eth1`)
    n2.launch()
    await logs(n2, /waits for 10\.0\.0\.2\b/)
    const named =
      /mesh\.listen is 10\.0\.0\.2:7946.*203\.0\.113\.9 \(eth0\).*192\.168\.5\.2 \(eth1\).*\[address-gone\]\n.*set `mesh.listen`/
    assert.equal((await prints(n2, DOCTOR, named)).trimEnd().split('\n').length, 2)
    await prints(n2, 'constellation status', named)
    await logs(n4, /waits for 10\.0\.0\.2\b.*copy/)
    await prints(n4, DOCTOR, /\[address-gone\]\n.*If this host is a copy of n2/)

    await renumber(n2, n2.ip)
    await together([
      [n1, n1.ip],
      [n2, n2.ip],
    ])
    assert.notEqual((await n4.run('curl -s 127.0.0.1:8500/healthz')).code, 0, 'the clone still waits')

    // The host that stops last has seen all others leave, and the founder has no cluster.join.
    await n2.kill('SIGTERM')
    await n1.kill('SIGTERM')
    await renumber(n1, '10.0.0.11')
    n1.launch()
    n2.launch()
    await together([
      [n1, '10.0.0.11'],
      [n2, n2.ip],
    ])
  },

  'a host of an earlier release follows with its floating address, and its clone does not': async ({
    n2,
    n4,
  }) => {
    await cluster([n2], () => 'lb: { address: [10.0.0.50], check: ["127.0.0.1:8500"] }')
    await prints(n2, 'cat /srv/n2/peer-names.json', /10\.0\.0\.2:7946/)
    // Earlier releases wrote the same files but this one.
    await n4.must(`cp -a /srv/n2 /srv/n4; rm -f /srv/n4/address.json
      sed s,/srv/n2,/srv/n4, /etc/netns/n2/constellation/constellation.yaml >${FILE}`)
    n4.launch()
    await logs(n4, /waits for 10\.0\.0\.2\b.*copy/)
    await n4.kill()

    await n2.kill('SIGTERM')
    await n2.must('rm /srv/n2/address.json')
    await renumber(n2, '10.0.0.12')
    n4.launch()
    n2.launch()
    await together([[n2, '10.0.0.12']])
    await prints(n2, 'ip -4 address show dev eth0', /10\.0\.0\.50\/32/)
    await prints(n4, DOCTOR, /\[address-gone\]\n.*If this host is a copy of n2/)
  },
}

async function voters(host: Host): Promise<readonly string[]> {
  const { Servers } = await ask<{ Servers: { ID: string; Voter: boolean }[] }>(
    host,
    'v1/operator/raft/configuration',
  )
  return Servers.flatMap(({ ID, Voter }) => (Voter ? ID : [])).sort()
}
