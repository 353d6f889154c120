/* A project that runs once, under faults. The judges are the lines that its containers write, on the clock that all hosts share. */
import { availableParallelism, loadavg, uptime } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { Burn } from '../../real/thirty/burn.ts'
import { reportViolations } from '../../safety.ts'
import { api } from '../contenders/constellation.ts'
import { eventually, type Scene } from '../scenes.ts'
import { gapsOf, type Run, runsOf, witness } from './runs.ts'
import type { ProjectSite } from './site.ts'

const LOGS = '/var/log/once'
const MISSING_S_MAX = 30
const SECONDS_A_ROUND = 120
const BURDEN_MS = 20_000
const MOVE_MS = 120_000
const GUARDS = 'docker ps -q --filter label=io.constellation.guard'
const COMPOSE = `services:
  worker:
    image: nginx
    command: [sh, -c, ${JSON.stringify(witness('/logs/single').replaceAll('$', '$$$$'))}]
    volumes: ["${LOGS}:/logs"]
x-constellation:
  shared: ["${LOGS}"]
`
const signal = (name: string) => `systemctl kill --kill-whom=main -s ${name} constellation`
const RUN_ONCE_ON = '/etc/systemd/system/constellation.service.d/run-once.conf'

type Fault = readonly [what: string, inflict: (host: Host) => Promise<unknown>]

const FROZEN: Fault = ['frozen agent', (host) => host.must(signal('STOP'))]
const FAULTS: readonly Fault[] = [
  FROZEN,
  ['power cut', (host) => host.cutPower()],
  ['pulled cable', (host) => host.pullCable()],
  ['agent that stays dead', (host) => host.must(`${signal('KILL')}; systemctl stop constellation`)],
  ['power cut', (host) => host.cutPower()],
]

/** The runs that the hosts with power have seen. */
async function runs({ lab }: ProjectSite, file = 'single'): Promise<Run[]> {
  const hosts = lab.hosts.filter(({ isOn }) => isOn)
  // Only the first and the last line of each run.
  const ends = `awk '!($1 in last) { print } { last[$1] = $0 } END { for (run in last) print last[run] }' ${LOGS}/${file} || :`
  return runsOf(
    Object.fromEntries(await Promise.all(hosts.map(async (host) => [host.name, await host.must(ends)]))),
  )
}

/** Waits for a run that goes on after this call, and is a later one than `after`. */
function current(site: ProjectSite, file = 'single', after?: Run): Promise<Run> {
  const since = uptime()
  const find = async () => {
    const run = (await runs(site, file)).findLast(({ from, to }) => to > since && from > (after?.from ?? 0))
    if (run === undefined) throw new Error('it writes nothing')
    return run
  }
  return eventually(`${after ? 'another' : 'a'} copy of ${file} runs`, find, MOVE_MS)
}

/** The gaps between all runs, in seconds. All hosts must have power. @throws Error if two ran at once */
async function judge(site: ProjectSite, file = 'single'): Promise<number[]> {
  const all = await runs(site, file)
  const gaps = gapsOf(all)
  if (gaps.every((gap) => gap > 0)) return gaps
  const violation = `two copies ran at once: ${JSON.stringify(all)}`
  reportViolations([violation])
  throw new Error(violation)
}

/** Makes a host the leader of Raft, and if it can the holder of the scheduler's lease. */
export async function crown(site: ProjectSite, host: Host): Promise<void> {
  await eventually(`${host.name} leads`, async () => {
    if ((await api<{ leader: string }>(host, 'status')).leader !== host.name)
      await site.command(`raft transfer ${host.name}`, host)
  })
  await host.run(`constellation leases move projects ${host.name}`)
}

/** systemd may still kill an agent that has thawed. During the next fault that would cost the quorum. */
async function outlivesWatchdog(host: Host): Promise<void> {
  const pingedAt = () => host.must('systemctl show --value -p WatchdogTimestampMonotonic constellation')
  const last = await pingedAt()
  await eventually('the agent feeds its watchdog', async () => {
    if (['0', last].includes(await pingedAt())) throw new Error('not yet')
  })
}

/** Inflicts a fault on the host of the copy, and mends it when another copy runs. That may be there too: systemd replaces a frozen agent. */
async function move(
  site: ProjectSite,
  [what, inflict]: Fault,
  leads: boolean,
  file = 'single',
): Promise<void> {
  const before = await current(site, file)
  const host = site.lab.host(before.host)
  if (leads) await crown(site, host)
  await inflict(host)
  const next = await current(site, file, before)
  await site.mend()
  if (what === FROZEN[0]) await outlivesWatchdog(host)
  const gap = (await judge(site, file)).at(-1)?.toFixed(1)
  const load = loadavg()[0]?.toFixed(1)
  site.options.tell(
    `${file}, ${what} on ${host.name}${leads ? ', the leader' : ''}: on ${next.host} after ${gap} s without a copy; load ${load}`,
  )
}

/** Does something to the host of the copy, after which that must still be the same run, and its host must hold the lease. */
async function spare(site: ProjectSite, what: string, act: (host: Host) => Promise<unknown>): Promise<void> {
  const before = await current(site)
  const host = site.lab.host(before.host)
  await act(host)
  await site.mend()
  await eventually('the lease is confirmed, and there is one guard', async () => {
    const leases = await api<{ name: string; heldBySelf: boolean }[]>(host, 'leases')
    if (!leases.some(({ name, heldBySelf }) => name === 'project/single' && heldBySelf))
      throw new Error('it is not held')
    if (!/^\w+$/.test(await host.must(GUARDS))) throw new Error('there is not one guard')
  })
  if ((await current(site)).from !== before.from) throw new Error(`${what} has stopped the copy`)
}

export const ONCE: readonly Scene<ProjectSite>[] = [
  {
    what: 'a restart of its agent stops no project that runs once, and a frozen agent means no second copy',
    isShort: true,
    async play(site) {
      // No host starts a project on shared data that it finds empty.
      await site.lab.onAll(`mkdir -p ${LOGS}; : >${LOGS}/single`)
      await site.write('single', { 'compose.yaml': COMPOSE })
      await site.command('deploy single --once')
      await spare(site, 'a restart', (host) => host.must('systemctl restart constellation'))
      await move(site, FROZEN, false)
    },
  },
  {
    what: 'nor does kill -9, an upgrade of the package, the loss of the guard or that of the leader stop it',
    async play(site) {
      await spare(site, 'kill -9', async (host) => {
        await host.must(signal('KILL'))
        await eventually('systemd restarts it', () => host.must('systemctl is-active constellation'))
      })
      await spare(site, 'an upgrade', async (host) => {
        const old = await host.must(GUARDS)
        await host.must('dpkg -i /mnt/constellation_*.deb')
        await eventually('the guard is replaced', () => host.must(`! ${GUARDS} | grep ${old}`))
      })
      await spare(site, 'the loss of the guard', (host) => host.must(`docker rm -f $(${GUARDS})`))
      await spare(site, 'the loss of the leader', async (host) => {
        const [leader] = site.lab.others(host)
        await crown(site, leader)
        await leader.cutPower()
        const until = uptime() + 15
        await eventually('it outlives its deadline', async () => {
          if ((await current(site)).to < until) throw new Error('not yet')
        })
      })
    },
  },
  {
    what: 'nor does an agent that stalls for 5 s, or 10 % packet loss between busy hosts',
    async play(site) {
      const { network } = site.lab
      await spare(site, 'a stall', (host) => host.must(`${signal('STOP')}; sleep 5; ${signal('CONT')}`))
      await spare(site, 'packet loss', async (host) => {
        await crown(site, site.lab.others(host)[0])
        await network.losePackets(10)
        const burn = new Burn(2 * availableParallelism(), true)
        await sleep(BURDEN_MS)
        burn.stop()
        const lost = await network.packetsLost()
        await network.losePackets(0)
        if (lost === 0) throw new Error('the switch has dropped no packet')
      })
    },
  },
  {
    what: `under faults there are never two copies, and none is missing for over ${MISSING_S_MAX} s`,
    async play(site) {
      await move(site, ['systemctl stop', (host) => host.must('systemctl stop constellation')], false)
      await move(site, ['shutdown', (host) => host.powerOff()], false)
      const end = uptime() + SECONDS_A_ROUND * site.options.rounds
      // The list has an odd length, so each fault meets a leader and a follower.
      for (let round = 0; uptime() < end; round++)
        await move(site, FAULTS[round % FAULTS.length] as Fault, round % 2 === 1)
      const gaps = await judge(site)
      const longest = Math.max(...gaps)
      site.options.tell(
        `${gaps.length} moves, with ${Math.min(...gaps).toFixed(1)} to ${longest.toFixed(1)} s without a copy`,
      )
      if (longest > MISSING_S_MAX) site.missedTimes.push(`it was missing for ${longest.toFixed(1)} s`)
    },
  },
  {
    what: 'the guard also stops a run-once service, and goes when nothing is left to guard',
    async play(site) {
      const { lab } = site
      await site.clear()
      const setting = '[Service]\nEnvironment=CONSTELLATION_PROVIDERS_DOCKER_RUN_ONCE=true\n'
      const restart = 'systemctl daemon-reload; systemctl restart constellation'
      const labels =
        '-l constellation.enable=true -l constellation.run-once=true -l constellation.service=job'
      for (const host of lab.hosts)
        await host.must(`mkdir -p $(dirname ${RUN_ONCE_ON}); cat >${RUN_ONCE_ON}; ${restart}`, setting)
      await lab.onAll(
        `docker create --name job ${labels} -v ${LOGS}:/logs nginx sh -c '${witness('/logs/job')}'`,
      )
      await move(site, FROZEN, false, 'job')
      await lab.onAll('docker rm -f job')
      await eventually('no guard is left', () => lab.onAll(`[ -z "$(${GUARDS})" ]`))
      for (const host of lab.hosts) await host.must(`rm ${RUN_ONCE_ON}; ${restart}`)
    },
  },
]
