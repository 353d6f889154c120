/* Hosts shut down in order, one at a time and all together, while a visitor writes to Gitea. */
import { equal, match } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { median } from '../../real/thirty/table.ts'
import { api } from '../contenders/constellation.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { seconds } from '../standby/application.ts'
import { Gitea } from '../standby/gitea.ts'

/** Two starts of Gitea on the same host differ by this much. */
const NOISE = 1.2
/** The shortest time limit of a hand-over that waits for a project is twice as long. */
const OFF_MS_MAX = 60_000
/** Each service notes its start and its stop signal. The one that must stop first takes longer. */
const LEDGER = `services:
  db:
    image: nginx
    stop_signal: SIGUSR1
    command: [ sh, -c, "echo start >>/data/log; trap 'echo db >>/data/log; exit' USR1; sleep 1d & wait" ]
    volumes: [ "data:/data" ]
  web:
    image: nginx
    stop_signal: SIGUSR2
    depends_on: [ db ]
    command: [ sh, -c, "trap 'sleep 2; echo web >>/data/log; exit' USR2; sleep 1d & wait" ]
    volumes: [ "data:/data" ]
volumes:
  data:
`
const WORKER = `services:
  worker:
    image: nginx
    stop_signal: SIGTERM
    command: [ sh, -c, "trap exit TERM; sleep 1d & wait" ]
`

type Role = 'holder' | 'standby' | 'third'

/** After how many seconds each host is told to power off, and the order of the boots. */
const UPS_CASES: readonly { readonly off: Record<Role, number>; readonly boots: readonly Role[] }[] = [
  { off: { holder: 0, standby: 0, third: 0 }, boots: ['standby', 'third', 'holder'] },
  { off: { third: 0, standby: 3, holder: 12 }, boots: ['holder', 'standby', 'third'] },
  { off: { holder: 0, third: 2, standby: 4 }, boots: ['third', 'holder', 'standby'] },
  { off: { holder: 0, standby: 0, third: 0 }, boots: ['holder', 'third', 'standby'] },
  { off: { holder: 0, third: 5, standby: 10 }, boots: ['standby', 'holder', 'third'] },
  { off: { standby: 0, holder: 3, third: 6 }, boots: ['third', 'standby', 'holder'] },
]

const SHUTDOWNS: Scene<ProjectSite> = {
  what: 'a reboot or poweroff of the holder costs no more than `projects move`, and that of all hosts needs no command; no write is lost',
  async play(site) {
    using gitea = new Gitea(site)
    await site.write('ledger', { 'compose.yaml': LEDGER })
    await site.write('worker', { 'compose.yaml': WORKER })
    await site.command('deploy ./ledger --on n2 --detach')
    await site.command('deploy ./worker --on n2,n3 --copies 1 --detach')
    await gitea.start()
    try {
      await restartUnits(gitea)
      await shutDownHolders(gitea)
      for (const each of UPS_CASES.slice(0, site.options.small ? 3 : undefined))
        await shutDownAll(gitea, each)
    } catch (error) {
      for (const host of site.lab.hosts.filter(({ isOn }) => isOn))
        site.options.tell((await host.run("journalctl -n 120 -u 'constellation*' | cut -c1-330")).out)
      throw error
    }
  },
}

export const SHUTDOWN: Group = {
  name: 'shutdown',
  what: '`systemctl reboot` and `poweroff` of the holder, and of all hosts',
  isTimed: true,
  scenes: [SHUTDOWNS],
}

async function restartUnits(gitea: Gitea): Promise<void> {
  const { holder, epoch } = await gitea.armed()
  const changes = gitea.watch.changes.length
  await holder.must('systemctl restart constellation-shutdown; systemctl restart constellation')
  equal((await gitea.armed()).epoch, epoch, 'a restart of the units has moved Gitea')
  equal(gitea.watch.changes.length, changes, 'a restart of the units has stopped Gitea')
}

async function shutDownHolders(gitea: Gitea): Promise<void> {
  const { site, name } = gitea
  const gaps: number[] = []
  for (let round = 0; round < (site.options.small ? 2 : 5); round++) {
    const { holder, standby } = await gitea.armed()
    const verb = round % 2 === 0 ? 'poweroff' : 'reboot'
    await eventually(`${holder.name} leads and has the address`, async () => {
      if ((await site.lab.holder()) !== holder) await site.command(`leases move lb_leader ${holder.name}`)
      if ((await site.lab.contender.leader(site.lab)) !== holder)
        await site.command(`raft transfer ${holder.name}`)
    })
    const { gapMs } = await gitea.losesNothing(`${verb} of ${holder.name}`, () =>
      verb === 'reboot' ? reboot(holder) : powerOff(holder),
    )
    gaps.push(gapMs)
    equal(Object.keys(await site.running('worker')).join(), standby.name, 'the worker has not moved')
    await site.mend()
    match(await tellHandOver(site, holder), new RegExp(`moved: "${name}" now runs on ${standby.name}`))
    await requireReturn(gitea)
    equal((await gitea.armed()).holder.name, standby.name)
  }
  const { standby } = await gitea.armed()
  const move = await gitea.losesNothing('projects move', () =>
    site.command(`projects move ${name} ${standby.name} --yes`),
  )
  const text = `Gitea is down ${seconds(median(gaps))} for a shutdown, and ${seconds(move.gapMs)} for a move`
  site.options.tell(text)
  if (median(gaps) > NOISE * move.gapMs) site.missedTimes.push(text)
}

async function shutDownAll(gitea: Gitea, { off, boots }: (typeof UPS_CASES)[number]): Promise<void> {
  const { site, watch } = gitea
  const { holder, standby, epoch } = await gitea.armed()
  const hosts = { holder, standby, third: site.lab.hosts[0] }
  const isAtOnce = Object.values(off).every((delay) => delay === 0)
  const changes = watch.changes.length
  await gitea.losesNothing(
    `poweroff after ${JSON.stringify(off)} s, boots of ${boots.join(', ')}`,
    async () => {
      await Promise.all(boots.map((role) => sleep(2000 + off[role] * 1000).then(() => powerOff(hosts[role]))))
      if (isAtOnce) equal(watch.changes.length, changes + 1, 'Gitea has done more than stop')
      for (const role of boots) {
        if (isAtOnce && role === 'holder' && role === boots.at(-1))
          await eventually('the standby takes over without the holder', () => gitea.writer.check(), 120_000)
        await hosts[role].boot()
      }
    },
  )
  for (const host of site.lab.hosts) await tellHandOver(site, host)
  await requireReturn(gitea)
  const moves = (await gitea.armed()).epoch - epoch
  if (moves > 1) throw new Error(`Gitea has moved ${moves} times`)
}

async function powerOff(host: Host): Promise<void> {
  const begunMs = performance.now()
  await host.powerOff()
  const tookMs = performance.now() - begunMs
  if (tookMs > OFF_MS_MAX) throw new Error(`${host.name} has taken ${seconds(tookMs)} to power off`)
}

async function reboot(host: Host): Promise<void> {
  const boot = await host.booted()
  await host.run('systemctl reboot')
  await eventually(
    `${host.name} reboots`,
    async () => equal((await host.booted()) === boot, false),
    2 * OFF_MS_MAX,
  )
}

/** Prints and returns what a host has logged during its last hand-over. */
async function tellHandOver(site: ProjectSite, host: Host): Promise<string> {
  const lines = await host.must('journalctl -b -1 -o cat -t constellation-shutdown')
  site.options.tell(`${host.name}: ${lines.replaceAll('\n', '; ')}`)
  return lines
}

/** Waits until all hosts are in service and all projects run. @throws Error unless each has stopped cleanly */
async function requireReturn(gitea: Gitea): Promise<void> {
  const { site, name } = gitea
  const [n1, n2] = site.lab.hosts
  const { holder } = await gitea.armed()
  await eventually('all has returned', async () => {
    const nodes = await api<{ cordoned: boolean }[]>(n1, 'nodes')
    equal(nodes.filter(({ cordoned }) => !cordoned).length, 3, 'a host is still drained')
    equal(Object.keys(await site.running('worker')).length, 1, 'the worker does not run once')
    match(
      await n2.must(`docker exec ${containerOf('ledger', 'web')} cat /data/log`),
      /^(start\nweb\ndb\n)+start$/,
    )
  })
  equal((await gitea.snapshots('unsent')).join(), '', 'a host has unsent writes')
  const recovery = await holder.must(
    `docker logs ${containerOf(name, 'db')} 2>&1 | grep 'not properly shut down' || :`,
  )
  equal(recovery, '', 'the database was killed')
}

function containerOf(project: string, service: string): string {
  return `$(docker ps -q -f label=com.docker.compose.project=${project} -f label=com.docker.compose.service=${service})`
}
