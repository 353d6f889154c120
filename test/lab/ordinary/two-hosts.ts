/* A cluster of n1 and n2 with a floating address, in which one command replaces a dead host. */
import assert from 'node:assert/strict'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { api } from '../contenders/constellation.ts'
import { twoHolders } from '../invariants.ts'
import { nowMs } from '../machines/visitor.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { QUICK_START, stepsOf, typeSteps } from '../quick-start.ts'
import { eventually, type Scene } from '../scenes.ts'
import { seconds } from '../standby/application.ts'
import { Gitea, lossMsOf } from '../standby/gitea.ts'

const BOOT_WAIT_SECONDS = 45
const COMMAND_MS = 240_000
/** Members that were cut off meet again within 10 s, and a container has 10 s to stop. */
const OVERLAP_MS_MAX = 25_000

/** The first scene creates it. */
let gitea: Gitea

const SET_UP = scene('two hosts run Gitea, and refuse a takeover while both answer', setUp)

export const TWO_HOSTS: Group = {
  name: 'two-hosts',
  what: 'takeovers by one command in a cluster of two, after power cuts and a pulled cable',
  isBare: true,
  scenes: [
    SET_UP,
    scene('the holder with the vote loses power, and returns as the standby', powerCut),
    scene(
      'the project is taken back over a pulled cable, and stops on the old holder when that returns',
      pulledCable,
    ),
    scene('a host with the vote takes over too', powerCutWithoutVote),
  ],
}

export const TWO_HOSTS_BOOTS: Group = {
  name: 'two-hosts-boots',
  what: 'one of two hosts boots alone, or after it was revoked',
  isBare: true,
  scenes: [
    SET_UP,
    scene('a holder that boots alone waits, then starts and reports the risk', loneBoot),
    scene('a holder that waits for ever starts on a command', startAtOnce),
    scene('a standby that boots alone takes over, and the revoked holder never returns', revoked),
  ],
}

async function setUp(site: ProjectSite, n1: Host, n2: Host): Promise<void> {
  site.lab.visitor.rest(true)
  await site.lab.hosts[2].cutPower()
  const steps = stepsOf(QUICK_START).filter(
    (step) => 'command' in step && / (install|init|join) /.test(step.command),
  )
  await typeSteps([n1, n2], steps)
  await site.command(`settings set projects.boot_wait ${BOOT_WAIT_SECONDS}s`)
  gitea = new Gitea(site)
  await gitea.start('--on n1 --standby-on n2')
  await isProtected(n1)
  await assert.rejects(type(n2, `projects takeover ${gitea.name} --yes`), /n1 is up/)
}

async function powerCut(site: ProjectSite, n1: Host, n2: Host): Promise<void> {
  const before = await fencingToken(n1)
  await survivesPowerCut(site, n1, n2)
  assert.ok((await fencingToken(n2)) > before, 'the fencing token has risen')
  assert.equal((await gitea.snapshots('unsent')).length, 1)
  await statusShows(n1, /project-unsent-writes/, /log-set-aside/)
}

async function powerCutWithoutVote(site: ProjectSite, n1: Host, n2: Host): Promise<void> {
  await type(n1, `projects move ${gitea.name} n2 --yes`)
  await isProtected(n2)
  assert.equal((await api<{ leader: string }>(n1, 'status')).leader, 'n1')
  await survivesPowerCut(site, n2, n1)
}

async function survivesPowerCut({ lab, options }: ProjectSite, holder: Host, survivor: Host): Promise<void> {
  let cutMs = 0
  const { gapMs } = await gitea.writer.during(async () => {
    await gitea.exec('server', 'date >/data/last; sync /data/last')
    cutMs = nowMs()
    await holder.cutPower()
    await takeOver(survivor)
  })
  assert.equal(await lab.holder(), survivor)
  const lost = await gitea.verify()
  options.tell(`down for ${seconds(gapMs)}; ${lost.length} writes of ${seconds(lossMsOf(lost, cutMs))} lost`)
  assert.match(await type(survivor, `projects takeover ${gitea.name}`), /Done/, 'a repetition asks nothing')
  await gitea.losesNothing(`the return of ${holder.name}`, () =>
    holder.boot().then(() => isProtected(survivor)),
  )
  assert.deepEqual(twoHolders(lab, cutMs), [])
}

async function pulledCable(site: ProjectSite, n1: Host, n2: Host): Promise<void> {
  const before = await fencingToken(n2)
  await site.write(
    'notes',
    { 'compose.yaml': 'services: { web: { image: nginx, volumes: [notes:/notes] } }\nvolumes: { notes: }\n' },
    n2,
  )
  await isProtected(n2)
  await n2.pullCable()
  await gitea.exec('server', 'echo aside >/data/cut-off')
  await takeOver(n1)
  assert.ok((await fencingToken(n1)) > before, 'the fencing token has risen again')
  await site.command('deploy ./notes --on n2 --yes', n2)
  await n2.plugCable()
  const pluggedMs = nowMs()
  await until(() => !gitea.watch.hosts.includes(n2), { within: OVERLAP_MS_MAX, why: 'n2 stops Gitea' })
  site.options.tell(`n2 has stopped Gitea ${seconds(nowMs() - pluggedMs)} after its cable was back`)
  // Until now the project has run twice, as the command had warned.
  gitea.watch.changes.splice(0, gitea.watch.changes.length - 1)
  await isProtected(n1)
  assert.equal(await site.lab.holder(), n1)
  assert.deepEqual(await gitea.verify(), [])
  assert.equal(
    await n2.must(
      'find /var/lib/constellation-projects/.pools/*/btrfs/snapshots/*-unsent -name cut-off -exec cat {} +',
    ),
    'aside',
  )
  await eventually('n2 reports the project that n1 never knew', async () =>
    assert.match(JSON.stringify(await api(n2, 'findings')), /project-unknown/),
  )
  await n2.must('docker volume inspect notes_notes')
}

async function loneBoot(site: ProjectSite, n1: Host, n2: Host): Promise<void> {
  await n2.cutPower()
  const bootMs = await bootsAndWaits(site, n1)
  await until(() => gitea.watch.hosts.includes(n1), { within: COMMAND_MS, why: 'n1 starts Gitea' })
  site.options.tell(`n1 has started Gitea ${seconds(nowMs() - bootMs)} after its boot`)
  assert.ok(nowMs() - bootMs >= BOOT_WAIT_SECONDS * 1000)
  await serves()
  await statusShows(n1, /may run twice/)
  await site.command('settings set projects.boot_wait forever')
  // If a restart counted as a boot, Gitea would now stay down.
  await n1.must('systemctl stop constellation; systemctl restart docker; systemctl start constellation')
  await serves()
}

async function startAtOnce(site: ProjectSite, n1: Host, n2: Host): Promise<void> {
  await bootsAndWaits(site, n1)
  await type(n1, `projects start ${gitea.name} --without-quorum --yes`)
  await serves()
  await site.command('settings set projects.boot_wait 10s')
  await n2.boot()
  await isProtected(n1)
}

async function revoked({ lab }: ProjectSite, n1: Host, n2: Host): Promise<void> {
  const fromMs = nowMs()
  await Promise.all([n1.cutPower(), n2.cutPower()])
  await n2.boot()
  await takeOver(n2)
  await serves()
  await type(n2, 'revoke n1 --new-key /root/new.key')
  await gitea.losesNothing('the boot of the revoked host', async () => {
    await n1.boot()
    await eventually('n1 goes on waiting', () =>
      n1.must('journalctl -b -u constellation | grep "other host is on"'),
    )
    await statusShows(n1, /pair-waiting/)
  })
  assert.deepEqual(
    (await api<{ name: string }[]>(n2, 'nodes')).map(({ name }) => name),
    ['n2'],
  )
  assert.deepEqual(twoHolders(lab, fromMs), [])
}

/** Cuts the power of the holder, boots it, and checks that it waits. Returns the time of the boot. */
async function bootsAndWaits({ lab }: ProjectSite, holder: Host): Promise<number> {
  await gitea.exec('server', 'sync -f /data')
  await holder.cutPower()
  const bootMs = nowMs()
  await holder.boot()
  await statusShows(holder, /waits to hear whether/, /--without-quorum/)
  assert.equal(
    gitea.watch.hosts.length + lab.address.holders().length,
    0,
    'it has neither Gitea nor the address',
  )
  return bootMs
}

/** Types the command that `status` names. */
async function takeOver(survivor: Host): Promise<void> {
  const command = `projects takeover ${gitea.name}`
  await statusShows(survivor, new RegExp(command), / (failed|unknown) \S+ (voter|learner)/)
  assert.match(await type(survivor, `${command} --yes`), /The copy on n\d is .* old.*may run twice.*Done/s)
}

async function serves(): Promise<void> {
  await eventually('Gitea takes a write', () => gitea.writer.write('issue'), 120_000)
}

async function isProtected(holder: Host): Promise<void> {
  assert.equal((await gitea.armed('manual')).holder, holder)
}

async function fencingToken(host: Host): Promise<number> {
  const history = await api<{ fencingToken: number }[]>(host, 'leases/history')
  return Math.max(...history.map((each) => each.fencingToken))
}

async function statusShows(host: Host, ...patterns: readonly RegExp[]): Promise<void> {
  await eventually(`status on ${host.name} shows ${patterns}`, async () => {
    const { out } = await host.run('constellation status')
    for (const pattern of patterns) assert.match(out.replace(/\s+/g, ' '), pattern)
    gitea.site.options.tell(`${host.name}# constellation status\n${out}`)
  })
}

async function type(host: Host, words: string): Promise<string> {
  const said = await host.must(`constellation ${words} 2>&1`, '', COMMAND_MS)
  gitea.site.options.tell(`${host.name}# constellation ${words}\n${said}`)
  return said
}

/** Returns a scene that prints the journals of the agents if it fails. */
function scene(
  what: string,
  act: (site: ProjectSite, n1: Host, n2: Host) => Promise<void>,
): Scene<ProjectSite> {
  const play = (site: ProjectSite): Promise<void> =>
    act(site, site.lab.hosts[0], site.lab.hosts[1]).catch(async (error) => {
      for (const host of site.lab.hosts.filter(({ isOn }) => isOn))
        site.options.tell((await host.run('journalctl -u constellation -n 60')).out)
      throw error
    })
  return { what, play }
}
