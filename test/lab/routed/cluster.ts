/* The set-up and the checks that all groups on rented servers share. */
import assert from 'node:assert/strict'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { asAdmin } from '../lab.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { JOIN } from '../quick-start.ts'
import { eventually, type Scene } from '../scenes.ts'
import { addressesOf, type Internet, NAME_SERVER, ROUND_TRIP_MS, runIn, ZONE } from './internet.ts'

/** How the three servers are set up. */
export interface Rental {
  readonly entrances: 'one' | 'all'
  readonly ttlSeconds: number
}

/** Returns a group on rented servers. It first measures their network, and a scene that fails prints the journals and the zone. */
export function routedGroup(name: string, what: string, scenes: readonly Scene<ProjectSite>[]): Group {
  const network = { what: `a round trip takes ${ROUND_TRIP_MS} ms`, play: measureRoundTrips }
  const withEvidence = ({ what, play }: Scene<ProjectSite>): Scene<ProjectSite> => ({
    what,
    play: (site) =>
      play(site).catch(async (error) => {
        for (const host of site.lab.hosts.filter(({ isOn }) => isOn))
          site.options.tell((await host.run('journalctl -u constellation -n 60')).out)
        site.options.tell(await internetOf(site).records())
        throw error
      }),
  })
  return { name, what, isBare: true, isRouted: true, scenes: [network, ...scenes.map(withEvidence)] }
}

/** @throws Error unless the group has `isRouted` */
export function internetOf({ lab }: ProjectSite): Internet {
  assert.ok(lab.internet, 'the hosts share a switch')
  return lab.internet
}

/** Installs the package on all hosts, and gives them the zone and its key. */
export async function install(site: ProjectSite): Promise<void> {
  const installOn = (host: Host): Promise<string> =>
    host.must(`apt-get install -y /mnt/constellation_*.deb; cd /etc/constellation
      install -m 0640 -g constellation /home/admin/tsig.key .
      sed -i 's/# rfc2136: .*/rfc2136: { zone: ${ZONE}, server: ${NAME_SERVER} }/' constellation.yaml`)
  await Promise.all(site.lab.hosts.map(installOn))
}

/** Installs the package, forms a cluster with Traefik and projects, and lets it write the zone. */
export async function rent(site: ProjectSite, { entrances, ttlSeconds }: Rental): Promise<void> {
  const { hosts } = site.lab
  await install(site)
  const [join] =
    JOIN.exec(await site.command('init --access --docker --traefik --projects --open-ports')) ?? []
  assert.ok(join, 'init prints no invitation')
  for (const host of hosts.slice(1)) await asAdmin(host, join)
  await site.voters()
  await site.command(`settings set public_dns.entrances ${entrances}`)
  await site.command(`settings set public_dns.ttl ${ttlSeconds}s`)
  await eventually('the zone is confirmed', () => site.command('dns apply'))
}

/** Runs `constellation WORDS` on a host, and prints and returns its output. @throws Error unless it ends with `code` */
export async function shown(site: ProjectSite, host: Host, words: string, code = 0): Promise<string> {
  const finished = await host.run(`constellation ${words} 2>&1`)
  site.options.tell(`${host.name}# constellation ${words}\n${finished.out}`)
  assert.equal(finished.code, code, `the exit code of "${words}" is ${finished.code}`)
  return finished.out
}

/** Returns the host that writes the zone, after making it the leader of Raft too. */
export function leadFromWriter(site: ProjectSite): Promise<Host> {
  const [n1] = site.lab.hosts
  return eventually('one host leads and writes the zone', async () => {
    const name = await site.command('kv get constellation/lease/dns_writer')
    if ((await api<{ leader: string }>(n1, 'status')).leader === name) return site.lab.host(name)
    await site.command(`raft transfer ${name}`)
    throw new Error(`${name} did not lead`)
  })
}

/** @throws Error if the visitor gets any answer from this host or about it, such as a reset or an ICMP error */
export async function requireSilence(site: ProjectSite, host: Host): Promise<void> {
  const [ipv4, ipv6] = addressesOf(host)
  // A router gives up on a neighbour after three seconds, and would report it then.
  const ask = (address: string): Promise<string> =>
    runIn(
      internetOf(site).enterVisitor,
      `curl -s -m 6 -w '%{exitcode} %{num_connects}' 'http://${address}/' || :`,
    )
  assert.deepEqual(await Promise.all([ipv4, `[${ipv6}]`].map(ask)), ['28 0', '28 0'])
}

async function measureRoundTrips(site: ProjectSite): Promise<void> {
  const [n1, n2, n3] = site.lab.hosts
  const from = (host: Host): string[] => ['nsenter', `--net=/proc/${host.pid}/ns/net`]
  const ways = [
    [from(n1), n2],
    [from(n2), n3],
    [from(n3), n1],
    [internetOf(site).enterVisitor, n1],
  ] as const
  const answers = await Promise.all(
    ways.flatMap(([enter, to]) =>
      addressesOf(to).map((address) => runIn(enter, `busybox ping -c 15 -i 0.2 ${address}`)),
    ),
  )
  const times = answers.map((answer) => Number(/max = ([\d.]+)/.exec(answer)?.[1]))
  site.options.tell(`the shortest round trips take ${Math.min(...times)} to ${Math.max(...times)} ms`)
  assert.ok(
    times.every((ms) => ms >= ROUND_TRIP_MS && ms < 1.5 * ROUND_TRIP_MS),
    answers.join('\n'),
  )
}
