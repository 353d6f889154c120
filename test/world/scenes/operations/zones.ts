/* "The main site is gone" of docs/operations/zones.md, with three zones and with two. */

import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { stepsOf } from '../../../lab/quick-start.ts'
import { type FakeCloudflare, startCloudflare } from '../../../providers/public-dns/servers/cloudflare.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { type Server, whole } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { configure, said, shows } from '../../operator.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { Ledger, ledgerFile, withLedger } from '../standby/ledger.ts'

const ZONE = 'example.com'
/** A booted host that finds no leader starts its projects after five seconds. The scene watches it for much longer. */
const WATCH_MS = 20_000
const PLACES = [
  [/on n1\s+and\s+n2/i, ['n1', 'n2']],
  [/on\s+n3/i, ['n3']],
] as const
const [GONE, RETURNS] = ['The main site is gone', 'The main site returns'].map((section) =>
  stepsOf({ page: 'operations/zones.md', section, places: PLACES }),
)

/** Gives the hosts their zones and public addresses, and lets the cluster write all of those into public DNS. */
async function rent(
  world: World,
  servers: readonly Server[],
  zones: readonly string[],
): Promise<FakeCloudflare> {
  const dns = await startCloudflare({ zone: ZONE, address: world.hosts[0].address })
  for (const [at, server] of servers.entries()) {
    server.host.writeFile('/etc/constellation/cloudflare.token', readFileSync(dns.options.tokenFile))
    const node = `meta: { zone: ${zones[at]} }\n  public_ipv4: 11.0.0.${at + 1}`
    const provider = `cloudflare: { zone: ${ZONE}, base_url: "${dns.options.baseUrl}" }`
    await configure(server, /# meta: [^\n]*(.*)# cloudflare: [^\n]*/s, `${node}$1${provider}`)
  }
  await whole(servers)
  await servers[0].must('settings set public_dns.entrances all')
  await until(() => servers[0].must('dns apply'))
  await until(async () => (await servers[0].api<{ hosts: string[] }>('projects')).hosts.length === 3)
  return dns
}

/** Waits until visitors are sent to exactly these hosts, such as `n1 n2`. */
async function leadsTo(dns: FakeCloudflare, names: string): Promise<void> {
  const look = async () => (await dns.addresses(ZONE)).join(' ').replaceAll('11.0.0.', 'n')
  await until(async () => (await look()) === names, {
    within: 120_000,
    why: async () => `DNS has ${await look()}`,
  })
}

/** Types the commands of a section as its reader does, who fills in what earlier commands have printed, and waits where the page says so. */
async function follow(shop: Ledger, steps: typeof GONE): Promise<void> {
  let printed = ''
  for (const step of steps) {
    if (!('command' in step)) throw new Error('the page has a file')
    const words = step.command
      .replace(/^sudo -u (\w+)/, 'runuser -u $1 --')
      .replace(/^sudo /, '')
      .replace('CLUSTER_ID', /--confirm (\S+)/.exec(printed)?.[1] ?? '')
      .replace('TOKEN', /cstjoin\w+/.exec(printed)?.[0] ?? '')
    if (words.includes('projects snapshots')) await shop.armed()
    for (const { host } of shop.servers.filter(({ name }) => step.hosts.includes(name))) {
      const type = async (): Promise<string> => {
        const { code, out, err } = await host.run(words.split(' '), { cwd: '/' })
        if (code !== 0 && !err.includes('its data are on n3, which is up'))
          throw new Error(`${words}: ${err}`)
        return out + err
      }
      printed = await (words.includes('projects takeover') ? until(type, { within: 120_000 }) : type())
    }
  }
}

t.test('with three zones, a project and public DNS fail over by themselves', async (t) => {
  await withLedger(
    async (shop, world) => {
      const [n1, n2, n3] = shop.servers
      const dns = await rent(world, shop.servers, ['main', 'second', 'third'])
      await shop.deploy(ledgerFile(1), '--on n1 --standby-on n2')
      await n1.must('projects backup shop --to n3 --verify-every never --yes')
      await Promise.all([shop.armed(), leadsTo(dns, 'n1 n2 n3')])
      t.match(await said(n3, 'what-if zone=main'), /moves project shop its standby n2/)
      const last = await shop.addRow()
      n1.host.powerOff()
      await Promise.all([shop.runsOn(n2), leadsTo(dns, 'n2 n3')])
      t.strictSame(await shop.takeLost(), [last])
      await n2.must('projects backup shop --yes')
      n1.host.boot()
      await Promise.all([shop.armed(), leadsTo(dns, 'n1 n2 n3')])
      t.ok(shop.isCopied(n1, [last], /unsent$/), safety('the main site keeps what was lost'))
    },
    ['--traefik'],
  )
})

t.test('with two zones, the commands of the manual replace the main site and bring it back', async (t) => {
  const play = async (shop: Ledger, world: World): Promise<void> => {
    const [n1, n2, n3] = shop.servers
    const dns = await rent(world, shop.servers, ['main', 'main', 'second'])
    const [wiki, blog] = ['wiki', 'blog'].map((name) => new Ledger(world, shop.servers, name))
    const running = () =>
      [shop, wiki, blog].map((each) =>
        each
          .running()
          .map((line) => line.slice(0, 2))
          .join(' '),
      )
    const mainSite = (act: 'powerOff' | 'boot') => [n1, n2].map(({ host }) => host[act]())
    await shop.deploy(ledgerFile(1), '--on n1 --standby')
    for (const each of [wiki, blog]) await each.deploy(ledgerFile(1), '--on n2')
    for (const each of [shop, wiki, blog]) await each.addRow()
    await n1.must('projects backup wiki --to n3 --verify-every never --yes')
    if (!t.equal((await shop.armed())[1].name, 'n3', 'the cluster chooses the standby in the other zone'))
      return
    await leadsTo(dns, 'n1 n2 n3')
    const forecast = await said(n3, 'what-if zone=main')
    for (const subject of ['quorum', 'project shop', 'project wiki', 'project blog'])
      t.match(forecast, `down ${subject}`)
    t.match(forecast, /(down|reduced) public DNS.*exit 1$/)

    const lost = [await shop.addRow(), await wiki.addRow()]
    mainSite('powerOff')
    shop.server = n3
    await shows(
      n3,
      'status',
      /shop is down/,
      /wiki is down/,
      /1 of 3 voters answer/,
      /projects takeover shop/,
    )
    t.match(await said(n3, 'projects takeover shop --yes'), /raft recover.*exit 1$/)
    await leadsTo(dns, 'n1 n2 n3')
    await follow(shop, GONE)
    await Promise.all([leadsTo(dns, 'n3'), shop.runsOn(n3), wiki.runsOn(n3)])
    t.strictSame([...(await shop.takeLost()), ...(await wiki.takeLost())], lost)

    const records = await dns.records()
    mainSite('boot')
    for (const server of shop.servers) await shows(server, 'status', /\[superseded\]/, /--replace/)
    await sleep(WATCH_MS)
    t.strictSame(running(), ['n3', 'n3', ''], safety('the old majority starts no project'))

    // The page warns that they run twice while they cannot reach the survivor.
    for (const each of [shop, wiki]) each.allowTwoCopies()
    mainSite('powerOff')
    world.network.cut([n3.host])
    mainSite('boot')
    await shows(n1, 'status', /example.com: cluster \S+ wrote A 11.0.0.3/)
    await until(() => running().join() === 'n1 n3,n2 n3,n2', { within: 120_000, why: running })
    world.network.heal()
    await until(() => running().join() === 'n3,n3,', { within: 120_000, why: running })
    for (const each of [shop, wiki]) each.forbidTwoCopies()
    t.strictSame(await dns.records(), records, safety('the old majority changes no record'))

    await follow(shop, RETURNS)
    await Promise.all([whole(shop.servers), leadsTo(dns, 'n1 n2 n3'), shop.runsOn(n1), blog.runsOn(n2)])
    for (const each of [shop, wiki, blog])
      t.strictSame(await each.takeLost(), [], safety(`${each.name} loses nothing more`))
    t.ok(shop.isCopied(n1, [lost[0]], /unsent$/), safety('n1 keeps its unsent writes'))
    const docker = dockerOf(n2.host)
    const replaced = () => docker.volumes().find((name) => name.startsWith('wiki_data_replaced_'))
    const folder = docker.volumeFolder(await until(replaced, { within: 60_000 }))
    t.equal(
      n2.host.readFile(lost[1].path.replace('/volume', folder)),
      lost[1].path,
      safety('n2 keeps the replaced data'),
    )
  }
  await withLedger(play, ['--traefik'])
})
