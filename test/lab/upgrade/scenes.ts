/* Hosts with an earlier package are upgraded as docs/operations/upgrades.md says. Then the new release has to use what the old one stored. */

import { deepEqual, equal, notEqual } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { LONG_MS } from '../backups/backups.ts'
import { composeOf } from '../backups/split.ts'
import { api } from '../contenders/constellation.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { containersOf, inspect } from '../split/containers.ts'
import { Gitea } from '../standby/gitea.ts'
import { NEXT_PACKAGE } from './packages.ts'

const SPLIT = 'notes'
const WITH_DATA = ['db', 'store']

/** Set by the first scene. */
let gitea: Gitea
let backedUpAtMs = 0
/** How many lines each service of the split project has acknowledged. */
let lines = 0

export const HOST_BY_HOST: readonly Scene<ProjectSite>[] = [
  {
    what: 'the earlier release runs Gitea with a standby, and a split project, and backs both up',
    async play(site) {
      gitea = new Gitea(site, 'postgres')
      await gitea.start()
      await site.write(SPLIT, { 'compose.yaml': composeOf('first') })
      await site.command(`deploy ./${SPLIT} --on db=n1 --on store=n3 --copies web=2`)
      await addLine(site)
      await gitea.losesNothing('before the backup', () => sleep(3000))
      await gitea.armed()
      const once = '--every never --verify-every never --yes'
      await projects(site, `backup ${gitea.name} --to n1 ${once}`)
      await projects(site, `backup ${SPLIT} --to n2 ${once}`)
      backedUpAtMs = nowMs()
    },
  },
  {
    what: 'an upgrade of one host after the other loses no write, and replaces or restarts no container',
    async play(site) {
      const { lab } = site
      const before = await running(site)
      const leader = await lab.contender.leader(lab)
      for (const host of [...lab.hosts.filter((each) => each !== leader), leader]) {
        await gitea.losesNothing(`upgrade of ${host.name}`, async () => {
          await upgrade(site, host)
          await gitea.armed()
        })
        await addLine(site)
        deepEqual(await running(site), before)
      }
      await requireLines(site, lines)
    },
  },
  {
    what: 'the standby takes over with all writes that it had confirmed',
    async play(site) {
      const { holder, standby } = await gitea.armed()
      await holder.cutPower()
      await eventually('Gitea takes a write', () => gitea.writer.write('issue'), 180_000)
      deepEqual(await gitea.verify(), [])
      await site.mend()
      equal((await gitea.armed()).holder.name, standby.name)
      await requireLines(site, lines)
    },
  },
  {
    what: 'the backups of the earlier release are restored, which undoes exactly the later writes',
    async play(site) {
      using _ = gitea
      const later = gitea.writer.writes.filter(({ atMs }) => atMs > backedUpAtMs)
      await projects(site, `restore ${gitea.name} --yes`)
      deepEqual(await gitea.verify(), later)
      site.options.tell(
        `${gitea.writer.writes.length} writes are restored, and ${later.length} later ones are undone`,
      )
      await gitea.losesNothing('after the restore', () => gitea.armed())
      await projects(site, `restore ${SPLIT} --yes`)
      await requireLines(site, 1)
    },
  },
]

/** Installs the package under test on a host that has an earlier one, and waits until all hosts vote again. */
export async function upgrade(site: ProjectSite, host: Host): Promise<void> {
  const release = async (): Promise<string> => (await api<{ version: string }>(host, 'status')).version
  const earlier = await release()
  await host.must(`apt-get install -y -o Dpkg::Options::=--force-confold /mnt/${NEXT_PACKAGE}`, '', LONG_MS)
  await eventually(`${host.name} runs the new release`, async () => notEqual(await release(), earlier))
  await site.voters()
  site.options.tell(`${host.name} has gone from ${earlier} to ${await release()}`)
}

/** Returns the name, id and time of start of each running container of both projects. */
async function running({ lab }: ProjectSite): Promise<readonly string[]> {
  const services = [
    ...['server', 'db', 'cache'].map((name) => `${gitea.name}/${name}`),
    ...[...WITH_DATA, 'web'].map((name) => `${SPLIT}/${name}`),
  ]
  const found = (await Promise.all(services.map((name) => containersOf(lab.hosts, name)))).flat()
  equal(found.length, services.length + 1, 'each service runs once, and web twice')
  return Promise.all(found.map((each) => inspect(each, '{{.Name}} {{.Id}} {{.State.StartedAt}}')))
}

/** Each service also has to reach the other one, which is on another host. */
async function addLine(site: ProjectSite): Promise<void> {
  lines += 1
  for (const service of WITH_DATA)
    await projects(
      site,
      `exec ${SPLIT} ${service} -- sh -ec 'ping -c1 db; ping -c1 store; echo ${lines} >>/data/lines'`,
    )
}

async function requireLines(site: ProjectSite, count: number): Promise<void> {
  const expected = Array.from({ length: count }, (_, at) => at + 1).join('\n')
  for (const service of WITH_DATA)
    equal(await projects(site, `exec ${SPLIT} ${service} -- cat /data/lines`), expected)
}

function projects(site: ProjectSite, words: string): Promise<string> {
  return site.lab.hosts[0].must(`constellation projects ${words}`, '', LONG_MS)
}
