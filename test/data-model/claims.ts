/* The rule `claims`: `Done`, `running`, `all well` and `armed` are true. */

import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProjectDetail } from '../../agent/features/projects/contract/answers.ts'
import type { Project } from './model.ts'
import { list, onHost, PROJECTS_DIR, pathsBelow } from './observe.ts'
import { runs, type Violation, violation } from './oracle.ts'
import type { Play } from './play.ts'
import type { Host } from './rigs/rig.ts'

/** How long the product may take to notice that services have ended. */
const NOTICE_MS = 10_000
/** The age of a copy is a moment old when the tester reads it. */
const AGE_SLACK_MS = 2000
/** After these commands, `Done` says that the project runs, or that it is stopped. */
const SETTLING = /^(deploy|projects (start|stop|move|restore|rollback|takeover)) /
const POOLS = `${PROJECTS_DIR}/.pools`

type Group = Pick<ProjectDetail, 'summary' | 'standby'>

export class Claims {
  readonly #play: Play
  /** By the folder of a pool, its holder, and since when its live data have had each marker. */
  readonly #pools = new Map<string, { readonly holder: Host; readonly since: ReadonlyMap<string, number> }>()

  constructor(play: Play) {
    this.#play = play
  }

  /** Judges the last line of a command that has just ended. */
  async judgeDone(project: Project, words: string, printed: string): Promise<Violation[]> {
    const [line] = /^Done.*/m.exec(printed) ?? []
    if (line === undefined || !SETTLING.test(words)) return []
    const { watch } = this.#play
    const { running } = await watch.services()
    const wanted = (await watch.detail(project))?.summary.wanted
    const own = running.filter((each) => each.project === project.name)
    const isTrue = wanted === 'running' ? runs(project, own) : own.length === 0
    const found = own.map(({ service, host }) => `${service} on ${host}`).join(', ') || 'nothing'
    return isTrue ? [] : [violation('claims', 'done', `"${words}" prints "${line}", and ${found} runs`)]
  }

  /** Judges what the product says about each deployed project now. */
  async judge(running: Parameters<typeof runs>[1]): Promise<Violation[]> {
    const violations: Violation[] = []
    for (const project of this.#play.projects.filter(({ deployed }) => deployed !== null)) {
      const detail = await this.#play.watch.detail(project)
      for (const group of detail === null ? [] : (detail.groups ?? [detail]))
        violations.push(...(await this.#judgeArmed(group)))
      if (detail?.summary.wanted === 'running' && !runs(project, running))
        violations.push(...(await this.#judgeDown(project)))
    }
    return violations
  }

  /** Notes the markers that the services have just written. */
  noteMarkers(): void {
    for (const [pool, { holder }] of this.#pools) this.#look(pool, holder)
  }

  async #judgeDown(project: Project): Promise<Violation[]> {
    const { watch, cluster } = this.#play
    for (const endMs = Date.now() + NOTICE_MS; ; await sleep(2000)) {
      const { summary } = (await watch.detail(project)) ?? {}
      const { out } = await cluster.living[0].run('constellation status')
      const said = summary?.state === 'running' ? 'running' : out.includes('all well') && 'all-well'
      if (!said || runs(project, (await watch.services()).running)) return []
      if (Date.now() >= endMs)
        return [
          violation('claims', said, `${project.name} is down, and "${summary?.text}" with ${out.trim()}`),
        ]
    }
  }

  /** One snapshot of an armed standby must have all markers that the holder has had for longer than the copy is old. */
  async #judgeArmed({ summary, standby }: Group): Promise<Violation[]> {
    const [holder, spare] = [standby?.holder, standby?.node].map((name) =>
      this.#play.cluster.living.find((host) => host.name === name),
    )
    if (holder === undefined) return []
    const pool = await this.#presentPool(summary.name, holder)
    if (pool === undefined)
      return standby?.state === 'armed'
        ? [
            violation(
              'claims',
              'no-pool',
              `${summary.name} is armed, and ${holder.name} has not mounted its pool`,
            ),
          ]
        : []
    const since = this.#look(pool, holder)
    if (standby?.state !== 'armed' || spare === undefined) return []
    const dueMs = Date.now() - (standby.ageMs ?? 0) - AGE_SLACK_MS
    const due = [...since].flatMap(([file, atMs]) => (atMs < dueMs ? file : []))
    const hasAll = (name: string): boolean =>
      new Set(this.#markersIn(spare, `${pool}/btrfs/snapshots/${name}`)).isSupersetOf(new Set(due))
    if (
      list(onHost(spare, `${pool}/btrfs/snapshots`))
        .reverse()
        .some(hasAll)
    )
      return []
    const text = `${summary.name} is armed with a copy of ${standby.ageMs} ms ago, and no snapshot on ${spare.name} has ${due.join(' ')}`
    return [violation('claims', 'armed', text)]
  }

  /** Returns the folder of the pool that the holder has mounted. A release or a restore can leave a former pool mounted beside it. */
  async #presentPool(name: string, holder: Host): Promise<string | undefined> {
    const pools = list(onHost(holder, POOLS))
      .flatMap((each) => (each.startsWith(`${name}.`) ? `${POOLS}/${each}` : []))
      .filter((folder) => existsSync(onHost(holder, `${folder}/btrfs/live/.`)))
    if (pools.length < 2) return pools[0]
    const { out } = await holder.run(`constellation projects snapshots ${name} --json`)
    return pools.find((folder) => out.includes(`${folder}/`))
  }

  #look(pool: string, holder: Host): ReadonlyMap<string, number> {
    const before = this.#pools.get(pool)?.since
    const since = new Map(
      this.#markersIn(holder, `${pool}/btrfs/live`).map((file) => [file, before?.get(file) ?? Date.now()]),
    )
    this.#pools.set(pool, { holder, since })
    return since
  }

  #markersIn(host: Host, folder: string): string[] {
    const names = pathsBelow(host, folder).map((path) => posix.basename(path))
    return names.filter((name) => name.startsWith(`${this.#play.prefix}.`)).toArray()
  }
}
