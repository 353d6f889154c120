/* Miniflux on three hosts and its PostgreSQL with a standby, under faults and updates. */

import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { withoutFailure } from '../projects/unfailing.ts'
import { eventually, type Scene } from '../scenes.ts'
import { Application, seconds } from '../standby/application.ts'
import { containerOf, containersOf, inside } from './containers.ts'
import { allWrite, commitThroughKill, DB, deployMiniflux, MinifluxVisitor, WEB } from './miniflux.ts'

const FAILED_MAX = 3
const RECOVERY_MS_MAX = 40_000
/** A standby lags behind, so a takeover loses the last writes. */
const LOSS_MS_MAX = 10_000

export const FAULTS: readonly Scene<ProjectSite>[] = [
  {
    what: 'one command runs Miniflux on three hosts, and its PostgreSQL on one with a standby',
    async play(site) {
      using db = new Application(site, 'miniflux')
      await deployMiniflux(site, site.lab.hosts[0])
      await db.armed()
      await site.well()
      db.watch.requireOneWriter()
    },
  },
  {
    what: 'an open transaction commits after kill -9 of both agents',
    async play(site) {
      const { host } = await containerOf(site.lab.hosts, DB)
      const tookMs = await commitThroughKill(site.lab.others(host)[0], host)
      site.options.tell(`the commit is acknowledged ${seconds(tookMs)} after the kill`)
      await mend(site)
    },
  },
  {
    what: 'an update of the web copies fails no request, and leaves the database running',
    async play(site) {
      using visitor = new MinifluxVisitor(site)
      const { id } = await containerOf(site.lab.hosts, DB)
      await withoutFailure(site, visitor, () => update(site, { RELEASE: 2 }, {}))
      deepEqual(await visitor.lost(site.lab.hosts), [])
      deepEqual(await releases(site), { web: ['2', '2', '2'], db: [''] })
      equal((await containerOf(site.lab.hosts, DB)).id, id)
    },
  },
  {
    what: 'an update covers both groups, and a web copy that fails takes the database back too',
    async play(site) {
      using visitor = new MinifluxVisitor(site)
      const updated = { web: ['3', '3', '3'], db: ['3'] }
      const { text } = await visitor.cost(() => update(site, { RELEASE: 3 }, { RELEASE: 3 }))
      site.options.tell(`update of both groups: ${text}`)
      deepEqual(await releases(site), updated)
      const broken = { RELEASE: 4, DATABASE_URL: 'postgres://nobody:wrong@db/miniflux?sslmode=disable' }
      await rejects(update(site, broken, { RELEASE: 4 }), /version \d+ runs again/)
      deepEqual(await releases(site), updated)
      await visitor.served(2000)
      deepEqual(await visitor.lost(site.lab.hosts), [])
    },
  },
  {
    what: `a power cut of a web host costs at most ${FAILED_MAX} requests`,
    async play(site) {
      for (let round = 0; round < site.options.rounds; round++) await cutWebHost(site)
    },
  },
  {
    what: "after a power cut of the database's host, all web copies write again within 40 s",
    async play(site) {
      for (let round = 0; round < site.options.rounds; round++) await cutDatabaseHost(site)
    },
  },
]

async function cutWebHost(site: ProjectSite): Promise<void> {
  const { lab } = site
  using db = new Application(site, 'miniflux')
  const { holder } = await db.armed()
  // The row cable-holder counts what the loss of the floating address costs.
  const entrance = await lab.holder()
  const victim = lab.others(holder).find((host) => host !== entrance) as Host
  using visitor = new MinifluxVisitor(site)
  const { failed, text } = await visitor.cost(async () => {
    await victim.cutPower()
    await until(() => lab.contender.isGone(holder, victim), { within: 60_000, why: 'the death is known' })
  })
  site.options.tell(`power cut of the web host ${victim.name}: ${text}`)
  await mend(site)
  deepEqual(await visitor.lost(lab.hosts), [])
  ok(failed <= FAILED_MAX, text)
}

async function cutDatabaseHost(site: ProjectSite): Promise<void> {
  const { hosts } = site.lab
  using db = new Application(site, 'miniflux')
  using visitor = new MinifluxVisitor(site)
  await visitor.served(LOSS_MS_MAX)
  const { holder } = await db.armed()
  // Each round meets another phase of the copies to the standby.
  await sleep(Math.random() * 5000)
  const cutAtMs = nowMs()
  await holder.cutPower()
  await visitor.served(0, 120_000)
  await eventually('both remaining copies write', () => allWrite(hosts, 2, 2), 120_000)
  const tookMs = nowMs() - cutAtMs
  const startMs = (db.watch.changes.at(-1)?.atMs ?? Number.NaN) - cutAtMs
  await visitor.served(3000)
  const lost = await visitor.lost(hosts)
  site.options.tell(
    `power cut of the database's host ${holder.name}: the database starts after ${seconds(startMs)}, all copies write after ${seconds(tookMs)}; ${lost.length} writes lost`,
  )
  await mend(site)
  db.watch.requireOneWriter()
  deepEqual(
    lost.filter(({ at }) => at < cutAtMs - LOSS_MS_MAX || at > cutAtMs + startMs),
    [],
  )
  if (tookMs > RECOVERY_MS_MAX) site.missedTimes.push(`the copies write after ${seconds(tookMs)}`)
}

async function mend(site: ProjectSite): Promise<void> {
  await site.mend()
  await eventually('three copies write', () => allWrite(site.lab.hosts, 3, 2), 120_000)
}

/** Deploys the example with more variables for its two services. The project remembers its placement. */
async function update(site: ProjectSite, web: object, db: object): Promise<void> {
  const services = { miniflux: { environment: web }, ...('RELEASE' in db && { db: { environment: db } }) }
  await site.write('miniflux', { 'release.yaml': JSON.stringify({ services }) })
  await site.command('deploy -f miniflux/compose.yaml -f miniflux/release.yaml')
}

async function releases({ lab }: ProjectSite): Promise<{ web: string[]; db: string[] }> {
  const of = async (name: string) =>
    Promise.all((await containersOf(lab.hosts, name)).map((each) => inside(each, 'echo $RELEASE')))
  return { web: await of(WEB), db: await of(DB) }
}
