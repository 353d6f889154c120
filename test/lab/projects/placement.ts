/* Where copies run while hosts are drained, die, return or lose their quorum. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { nowMs } from '../machines/visitor.ts'
import { eventually, type Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'
import { deployShop, ROUTE, twoAnswering } from './visited.ts'

/** Longer than the scheduler waits for an agent that has left. */
const QUIET_MS = 25_000

const detail = (host: Host, name: string) => api<ProjectDetail>(host, `projects/${name}`)
const secondsSince = (from: number): string => ((nowMs() - from) / 1000).toFixed(1)

function demand(actual: unknown, expected: unknown, what: string): void {
  if (!isDeepStrictEqual(actual, expected))
    throw new Error(`${what}: ${JSON.stringify(actual)}, and not ${JSON.stringify(expected)}`)
}

async function hostsOf(site: ProjectSite, name: string): Promise<Host[]> {
  return Object.keys(await site.running(name)).map((host) => site.lab.host(host))
}

/** Waits until the project is at rest on so many hosts, by its summary and by their engines. Answers their names. */
function settled(site: ProjectSite, name: string, count: number, withinMs = 90_000): Promise<string[]> {
  const look = async () => {
    const { summary } = await detail(site.lab.hosts.find(({ isOn }) => isOn) as Host, name)
    const hosts = Object.keys(await site.running(name))
    demand([summary.state, summary.hosts.toSorted(), hosts.length], ['running', hosts, count], summary.text)
    return hosts
  }
  return eventually(`${name} runs on ${count} hosts`, () => sleep(700).then(look), withinMs)
}

export const PLACEMENT: readonly Scene<ProjectSite>[] = [
  {
    what: 'a drain ends when the copy has moved, and costs the visitor no request',
    isShort: true,
    async play(site) {
      const { visitor, hosts } = site.lab
      await deployShop(site, 0)
      await twoAnswering(hosts[0])
      const holder = await site.lab.holder()
      const drained = (await hostsOf(site, 'shop')).find((host) => host !== holder) as Host
      visitor.rest(false)
      await visitor.served(2000)
      const from = nowMs()
      await site.command(`drain ${drained.name}`)
      site.options.tell(`the drain took ${secondsSince(from)} s`)
      demand(
        Object.keys(await site.running('shop')),
        site.lab.others(drained).map(({ name }) => name),
        'the copies run on',
      )
      const { failed, results } = await visitor.outageSince(from)
      visitor.rest(true)
      demand(failed - (results.timeout ?? 0), 0, `failed requests (${JSON.stringify(results)})`)
      await site.command(`uncordon ${drained.name}`)
      await site.voters()
    },
  },
  {
    what: 'agents that restart or are killed keep their containers',
    async play(site) {
      const before = await site.running('shop')
      const [first, second] = (await hostsOf(site, 'shop')) as [Host, Host]
      await first.must('systemctl restart constellation')
      await site.voters()
      await second.must('systemctl kill -s KILL constellation')
      await sleep(QUIET_MS)
      demand(await site.running('shop'), before, 'the containers are')
      await site.voters()
    },
  },
  {
    what: 'a rollout outlasts its command, the leader and the scheduler',
    async play(site) {
      const { lab } = site
      const leader = await lab.contender.leader(lab)
      const others = lab.others(leader)
      const leases = await api<{ name: string; holder: string }[]>(leader, 'leases')
      if (leases.find(({ name }) => name === 'projects')?.holder !== leader.name)
        await site.command(`leases move projects ${leader.name}`)
      const web = { image: 'nginx', environment: { RELEASE: 1 }, labels: ROUTE }
      await site.write('shop', { 'compose.yaml': JSON.stringify({ services: { web } }) }, leader)
      const deploy = site.command('deploy ./shop', leader).then(
        () => 'ended',
        () => 'died',
      )
      const updating = async () =>
        demand((await detail(others[0], 'shop')).rollout?.step, 'updating', 'the step is')
      await eventually('the rollout changes a host', updating)
      await leader.cutPower()
      const from = nowMs()
      demand(await deploy, 'died', 'the command has')
      demand(
        await settled(site, 'shop', 2),
        others.map(({ name }) => name),
        'the copies run on',
      )
      site.options.tell(`the rollout ended ${secondsSince(from)} s after the power cut`)
      const { of, result } = (await detail(others[0], 'shop')).outcomes.at(-1) ?? {}
      demand([of, result], [2, 'done'], 'the outcome is')
      await site.mend()
      await settled(site, 'shop', 2)
    },
  },
  {
    what: 'a lost copy is replaced, and comes back with --failback',
    async play(site) {
      await site.command('projects remove shop --yes')
      await deployShop(site, 2)
      await site.command('deploy ./shop --failback')
      const before = await settled(site, 'shop', 2)
      const victim = site.lab.host(before[1] as string)
      await victim.cutPower()
      const from = nowMs()
      await settled(site, 'shop', 2)
      site.options.tell(`the copy was replaced ${secondsSince(from)} s after the power cut`)
      await site.mend()
      const back = nowMs()
      await eventually(
        'the copy is back',
        async () => demand(await settled(site, 'shop', 2), before, 'the copies run on'),
        150_000,
      )
      site.options.tell(`it was back ${secondsSince(back)} s after its host`)
    },
  },
  {
    what: 'a copy runs without a quorum, also after a reboot',
    async play(site) {
      const [survivor] = (await hostsOf(site, 'shop')) as [Host]
      const own = async () => (await site.running('shop'))[survivor.name]
      const before = await own()
      await Promise.all(site.lab.others(survivor).map((host) => host.cutPower()))
      await sleep(QUIET_MS)
      demand(await own(), before, 'its containers are')
      await survivor.cutPower()
      await survivor.boot()
      const from = nowMs()
      const ask = `curl -sf -m 1 -H 'Host: www.example.com' http://${survivor.address}/`
      await eventually('it serves again', () => survivor.must(ask))
      site.options.tell(`alone, it served ${secondsSince(from)} s after its boot`)
      await site.mend()
      await settled(site, 'shop', 2)
    },
  },
  {
    what: '`constellation reboot` moves the copy first, and does not wait for its return',
    async play(site) {
      await site.well()
      const [host] = (await hostsOf(site, 'shop')) as [Host]
      const list = 'docker ps -q --filter label=constellation.project=shop'
      await site.command(`reboot --pause 0s --timeout 90s -- sh -c 'test -z "$(${list})"'`, host)
      await settled(site, 'shop', 2)
    },
  },
  {
    what: 'a drain moves a guarded copy, and leaves one that has no other host',
    async play(site) {
      await site.write('job', { 'compose.yaml': JSON.stringify({ services: { job: { image: 'nginx' } } }) })
      await site.command('deploy ./job --once --on n1,n2')
      await site.command('drain n1')
      demand(await settled(site, 'job', 1), ['n2'], 'the copy runs on')
      const before = await site.running('job')
      await site.command('drain n2')
      demand(await site.running('job'), before, 'its containers are')
      for (const name of ['n1', 'n2']) await site.command(`uncordon ${name}`)
      await site.command('projects remove job --yes')
    },
  },
  {
    what: '--on meta.zone=attic finds its host',
    async play(site) {
      const hosts = await settled(site, 'shop', 2)
      const host = site.lab.hosts.find(({ name }) => !hosts.includes(name)) as Host
      const dropIn = '/etc/systemd/system/constellation.service.d'
      const text = '[Service]\\nEnvironment=CONSTELLATION_NODE_META=zone=attic\\n'
      await host.must(`mkdir -p ${dropIn}; printf '${text}' >${dropIn}/zone.conf`)
      await host.must('systemctl daemon-reload; systemctl restart constellation')
      const deploy = () => site.command('deploy ./shop --on meta.zone=attic --copies 1')
      await eventually('the deploy finds the host', deploy)
      demand(await settled(site, 'shop', 1), [host.name], 'the copy runs on')
    },
  },
]
