/* Each host, with its containers, has a quarter of a core. No time is judged, but everything must finish. */
import assert from 'node:assert/strict'
import { CpuQuota } from '../../real/hosts/cpu-quota.ts'
import type { Host } from '../../real/hosts/host.ts'
import { makeImages } from '../machines/images.ts'
import { nowMs } from '../machines/visitor.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { QUICK_START, stepsOf, typeSteps } from '../quick-start.ts'
import { eventually } from '../scenes.ts'
import { deploy, shop } from '../split/busybox.ts'
import { seconds } from '../standby/application.ts'
import { Gitea, lossMsOf } from '../standby/gitea.ts'

const CORES = 0.25
const BUSY_SECONDS = 4
const PATIENCE_MS = 300_000

export const SLOW: Group = {
  name: 'slow',
  what: 'hosts with a quarter of a core each',
  isBare: true,
  isTimed: true,
  scenes: [{ what: 'init, a standby, a split project, a backup and a takeover all finish', play }],
}

async function play(site: ProjectSite): Promise<void> {
  const { hosts } = site.lab
  const [, n2] = hosts
  const typed = (words: RegExp) =>
    typeSteps(
      hosts,
      stepsOf(QUICK_START).filter((each) => 'command' in each && words.test(each.command)),
    )
  site.lab.rest(true)
  await typed(/apt install/)
  await makeImages(n2, 'gitea', 'postgres', 'redis', 'busybox')
  using stack = new DisposableStack()
  const quotas = hosts.map((host) => stack.use(new CpuQuota(host, CORES)))
  await Promise.all(hosts.map(demandLimited))

  await step(site, 'init and two joins', () => typed(/constellation (init|join)/).then(() => site.voters()))
  using gitea = new Gitea(site, 'postgres')
  await step(site, 'Gitea with an armed standby', () => gitea.start().then(() => gitea.armed()))
  const failures: unknown[] = []
  const underWriter = (what: string, act: () => Promise<unknown>) =>
    step(site, what, () => gitea.losesNothing(what, act)).catch((error) => failures.push(error))
  await underWriter('a split project', async () => {
    await deploy(site, 'shop', shop(1), '--on db=n2 --on web=n1')
    assert.match(await site.command('projects exec shop db -- cat /data/log'), /job 1\s+web 1/)
  })
  await underWriter('a backup', async () => {
    // A verification would start a second Gitea, and take longer than the backup.
    const command = `constellation projects backup ${gitea.name} --to n1 --verify-every never --yes`
    assert.match(await hosts[0].must(command, '', 2 * PATIENCE_MS), /^Done: backup to n1/m)
  })
  const shares = quotas.map(({ throttledShare }) => throttledShare)
  site.options.tell(
    `the hosts were throttled in ${shares.map((share) => Math.round(100 * share)).join(', ')} % of the periods`,
  )
  await step(site, 'a takeover', () => takeOver(gitea))
  assert.deepEqual(failures, [])
  assert.ok(Math.min(...shares) > 0.05, 'the quota has slowed every host')
}

/** Cuts the holder's power. All that was written before its standby's last copy must survive. */
async function takeOver(gitea: Gitea): Promise<void> {
  let [copiedMs, cutMs] = [0, 0]
  const { gapMs } = await gitea.writer.during(async () => {
    copiedMs = nowMs()
    const { holder, standby } = await gitea.armed()
    cutMs = nowMs()
    await holder.cutPower()
    await eventually(
      'Gitea takes writes again',
      async () => assert.ok(Number(gitea.writer.writes.at(-1)?.atMs) > cutMs + 5000),
      PATIENCE_MS,
    )
    assert.equal((await gitea.shown())?.holder, standby.name)
  })
  const lost = await gitea.verify()
  gitea.site.options.tell(
    `no write for ${seconds(gapMs)}; the last ${seconds(lossMsOf(lost, cutMs))} are lost`,
  )
  assert.deepEqual(
    lost.filter(({ atMs }) => atMs < copiedMs),
    [],
  )
}

/** Checks that neither a command nor a container gets more than the quota. */
async function demandLimited(host: Host): Promise<void> {
  const loop = `sh -c 'timeout ${BUSY_SECONDS} sh -c "while :; do :; done"; times'`
  for (const command of [loop, `docker run --rm --network none nginx ${loop}`]) {
    const times = [...(await host.must(command)).matchAll(/0m([\d.]+)s/g)]
    const cores = times.reduce((sum, [, each]) => sum + Number(each), 0) / BUSY_SECONDS
    assert.ok(cores > 0 && cores < 1.4 * CORES, `on ${host.name}, ${command} got ${cores} cores`)
  }
}

/** Prints how long a step has taken, or the agents' logs if it fails. */
async function step(site: ProjectSite, what: string, act: () => Promise<unknown>): Promise<void> {
  const fromMs = nowMs()
  try {
    await act()
    site.options.tell(`${what} took ${seconds(nowMs() - fromMs)}`)
  } catch (error) {
    site.options.tell(`${what} failed after ${seconds(nowMs() - fromMs)}: ${error}`)
    for (const host of site.lab.hosts.filter(({ isOn }) => isOn))
      site.options.tell(
        `${host.name}:\n${(await host.run('journalctl -u constellation -n 60; docker ps -a')).out}`,
      )
    throw error
  }
}
