/* What the owner of a project reads after each common event: one finding with one remedy, in the owner's words. */

import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { DataAccount } from '../../../../agent/features/projects/contract/account.ts'
import type { Finding } from '../../../../agent/findings/finding.ts'
import { until } from '../../../until.ts'
import { foundCluster, type Server } from '../../cluster.ts'
import { commandsIn, onTerminal, shows, systemctl, told } from '../../operator.ts'
import { app, Project } from '../../project.ts'
import { simulate } from '../../simulate.ts'
import { Ledger } from '../standby/ledger.ts'

const JARGON = /learner|dns_writer|lb_leader|lb\.address|miniflux-miniflux|project\/miniflux|SERVICE-PROJECT/
const LOSS = /lacks up to \d s of writes from before n1 went silent, and all later ones/
const COMPOSE = {
  services: {
    miniflux: app(1, { expose: [80] }),
    db: app(1, { volumes: ['data:/volume', './folder:/folder'] }),
  },
  volumes: { data: {} },
}

/** Plays a scene in which the project runs on n1, with its standby on n2. */
function withMiniflux(hosts: number, scene: (project: Ledger) => Promise<void>): Promise<unknown> {
  return simulate(async (world) => {
    const servers = await foundCluster(world, { hosts, projects: true, flags: ['--traefik'] })
    const project = new Ledger(world, servers, 'miniflux')
    await project.deploy(COMPOSE, '--on n1 --standby-on n2 --domain feeds.test')
    await project.addRow()
    await project.armed(hosts === 2 ? 'manual' : 'armed')
    await scene(project)
  })
}

/** Checks the words of the daily commands, and the codes that `status` shows. Those of one finding and its further lines are joined by `+`. */
async function reads(t: Test, server: Server, event: string, expected: readonly string[]): Promise<string> {
  const outputs = []
  for (const words of ['status', 'doctor', 'projects', 'members']) outputs.push((await server.run(words)).out)
  t.notMatch(outputs.join(''), JARGON, `${event}: the output has the user's words`)
  const [status = ''] = outputs
  const codes = status
    .split(/^(?=FAIL|warn)/m)
    .slice(1)
    .map((text) => text.match(/(?<=\[)[a-z-]+(?=\]$)/gm)?.join('+'))
  t.strictSame(codes, expected, `${event}: its findings`)
  return status
}

t.test('on three hosts, each event gives one finding', async (t) => {
  await withMiniflux(3, async (project) => {
    const [n1, n2, n3] = project.servers
    await n1.must('projects backup miniflux --to n3 --every 5m --yes')
    await project.well()
    await reads(t, n2, 'no event', [])

    await project.addRow()
    n1.host.powerOff()
    project.server = n2
    await sleep(60_000)
    t.match(await reads(t, n2, 'a takeover', ['host-failed+project-taken-over']), LOSS)
    await project.takeLost()
    n1.host.boot()
    await project.armed()
    await sleep(30_000)
    t.match(await reads(t, n2, 'the return', ['project-unsent-writes']), LOSS)
    for (const words of commandsIn((await told(n2, 'project-unsent-writes')).remedy)) await n2.must(words)
    await project.well()

    await systemctl(n1, 'stop')
    await sleep(60_000)
    await reads(t, n2, 'a stopped agent', ['voter-silent+project-standby-missing'])
    await systemctl(n1, 'start')
    await project.well()

    const makeRoom = n2.host.fillDisk(50e6)
    await told(n2, 'project-disk-filling')
    await reads(t, n2, 'a full disk', ['disk-full+project-disk-filling'])
    makeRoom()
    await project.well()

    n3.host.powerOff()
    await sleep(330_000)
    await reads(t, n2, 'a lost target', ['host-failed+project-backup-failed+project-backup-unreadable'])
    n3.host.boot()
    await until(async () => (await n2.run('projects backup miniflux')).code === 0, { within: 180_000 })
    await project.well()

    for (let second = 0; second < 40; second++) {
      await project.ask('miniflux', 'POST /exit/3').catch(() => {})
      await sleep(1000)
    }
    const status = await reads(t, n2, 'a crashing container', ['project-copy-sick'])
    t.match(status, 'down: "miniflux" of the project "miniflux"')
  })
})

t.test(
  'on two hosts, the former state of the cluster is named only if a change was lost with it',
  async (t) => {
    await withMiniflux(2, async (project) => {
      const [n1, n2] = project.servers
      await project.addRow()
      n1.host.powerOff()
      project.server = n2
      await sleep(60_000)
      await reads(t, n2, 'a power cut', ['no-quorum'])
      await n2.must('projects takeover miniflux --yes')
      await sleep(40_000)
      await reads(t, n2, 'a takeover', ['host-failed+project-standby-missing'])
      await project.takeLost()
      n1.host.boot()
      await project.armed('manual')
      await sleep(30_000)
      t.match(await reads(t, n2, 'the return', ['project-unsent-writes', 'two-hosts']), LOSS)

      n1.host.powerOff()
      await n2.must('kv put colour blue')
      n2.host.powerOff()
      n1.host.boot()
      await shows(n1, 'status', /projects takeover miniflux/, / (failed|unknown) \S+ voter/)
      await n1.must('projects takeover miniflux --yes')
      n2.host.boot()
      await sleep(60_000)
      t.match(await told(n1, 'log-set-aside'), { node: 'n2' }, 'the change that only n2 had is reported')
    })
  },
)

t.test('a forgotten standby is not awaited, and the advice ends its finding', async (t) => {
  await withMiniflux(2, async (project) => {
    const [n1, n2] = project.servers
    n2.host.powerOff()
    await sleep(60_000)
    await n1.must('forget n2 --yes')
    await sleep(60_000)
    const { remedy } = await told(n1, 'project-standby-missing')
    t.match(remedy, /^Add a host with `sudo constellation invite`.* deploy with `--no-standby`/)
    await project.deploy(COMPOSE, '--no-standby --yes')
    await sleep(30_000)
    t.notMatch((await n1.run('status')).out, 'project-standby-missing')
  })
})

t.test('a failed update gives one finding, and a first backup is awaited without a warning', async (t) => {
  await withMiniflux(2, async (project) => {
    const [n1] = project.servers
    const miniflux = app(2, { expose: [80], environment: { STATUS: '500' } })
    const broken = { ...COMPOSE, services: { ...COMPOSE.services, miniflux } }
    t.match(await project.tryDeploy(broken), { code: 1 })
    await reads(t, n1, 'a failed update', ['two-hosts', 'project-version-failed'])

    await n1.must('projects backup miniflux --to n2 --yes --detach')
    t.match(await n1.run('projects backups miniflux'), { code: 0, err: /first backup to n2 has not ended/ })
  })
})

t.test('a project that waits for its takeover says how little its copy lacks', async (t) => {
  await withMiniflux(2, async (project) => {
    const [n1, n2] = project.servers
    await n1.must('projects backup miniflux --to n2 --yes')
    const other = new Project(project.servers, 'other')
    const deploy = { on: 'n1', standby: 'n2', backup: { to: 'n2' } }
    await other.deploy({ ...COMPOSE, 'x-constellation': { deploy } }, '--yes')
    await sleep(60_000)
    n1.host.powerOff()
    await sleep(300_000)
    await n2.must('projects takeover other --yes')
    await sleep(60_000)
    t.match((await told(n2, 'project-takeover-waits')).seen, LOSS)
    t.match((await told(n2, 'project-backup-same-host')).remedy, 'projects checkout other FOLDER')
  })
})

t.test('without a quorum, an old report does not make the copy seem young', async (t) => {
  await withMiniflux(2, async ({ servers: [n1, n2] }) => {
    n1.host.powerOff()
    await sleep(120_000)
    const { out } = await n2.run('projects miniflux')
    t.match(
      out,
      /Standby: +waiting: the copy on n2 was current at its last report, and may lack later writes/,
    )
    t.match(out, LOSS)
  })
})

t.test('a change without a quorum is told the way on if most hosts are lost', async (t) => {
  await withMiniflux(3, async ({ servers: [n1, n2, n3] }) => {
    for (const { host } of [n1, n2]) host.powerOff()
    await sleep(60_000)
    t.match(await n3.run('projects stop miniflux'), { code: 1, err: /`constellation raft recover --help`/ })
  })
})

t.test('writes that two hosts keep after a restore are not said to be on one alone', async (t) => {
  await withMiniflux(3, async (project) => {
    const [n1] = project.servers
    await n1.must('projects backup miniflux --to n3 --yes')
    await project.addRow()
    await sleep(30_000)
    await n1.must('projects restore miniflux --on n3 --yes')
    await sleep(60_000)
    const { findings } = await n1.api<{ findings: Finding[] }>('findings')
    const kept = findings.filter(({ code }) => code === 'project-unsent-writes')
    t.strictSame(kept.map(({ node }) => node).sort(), ['n1', 'n2'])
    for (const { seen, node } of kept)
      t.match(seen, `has writes on ${node} that a restore or a takeover has left out`)
    const { places } = await n1.api<DataAccount>('projects/miniflux/data')
    const reasons = places.flatMap(({ state, keptBecause }) => (state === 'standby' ? keptBecause : []))
    t.match(reasons.sort(), [/^it is the copy for a takeover/, /^its host deletes it by itself/])
    const deletion = kept[0].fixes?.at(-1)?.command?.slice(1).join(' ') ?? ''
    const [code, screen] = await onTerminal(n1, deletion, ['miniflux'])
    t.match(screen, 'has writes that the present data lack, and may be their only copy')
    t.equal(code, 0)
  })
})
