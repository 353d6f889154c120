/* `constellation what-if` against real power cuts. What runs is read from the engines, not from the agents. */

import { deepEqual, equal, ok } from 'node:assert/strict'
import type { Consequence } from '../../../agent/contract/consequence.ts'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import type { WhatIfAnswer } from '../../../agent/features/what-if/answers.ts'
import { ROUND_MS } from '../../../providers/projects/model/standby.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { asAdmin } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { deploy, greet, server } from '../split/busybox.ts'
import { containerOf, containersOf, inside } from '../split/containers.ts'

const GROUPS = ['pinned', 'guarded', 'standby', 'spread', 'split/db', 'split/web']
/** By then the leases of a lost host have ended, so that what has not started stays down. */
const AFTERMATH_MS = 30_000
/** It keeps the time of the last write that it finds, and writes the time each second. */
const CLOCK = 'cd /data; cp time found || :; while sleep 1; do date +%s >next; mv next time; done & :'
/** Only n1 has it at first, and its name keeps a deploy from asking Docker Hub. */
const IMAGE = 'localhost:5000/busybox:stable'
const WITH_DATA = { image: IMAGE, volumes: ['data:/data'] }

export const WHAT_IF: readonly Scene<ProjectSite>[] = [
  {
    what: 'a pinned, a guarded, a spread and a split project run, and one with a standby',
    async play(site) {
      await makeImages(site.lab.hosts[0], 'busybox')
      await site.lab.hosts[0].must(`docker tag busybox:stable ${IMAGE}`)
      const [plain, volumes] = [{ services: { app: server({ image: IMAGE }) } }, { data: {} }]
      const split = { db: server(WITH_DATA), web: server({ image: IMAGE, depends_on: ['db'] }) }
      await deploy(site, 'pinned', plain, '--on n1')
      const clock = { services: { app: server(WITH_DATA, CLOCK) }, volumes }
      await deploy(site, 'standby', clock, '--on n3 --standby-on n2')
      await deploy(site, 'guarded', plain, '--once')
      await deploy(site, 'spread', plain, '--copies 2')
      await deploy(site, 'split', { services: split, volumes }, '--on db=n1 --copies web=3')
    },
  },
  ...Object.entries({ n1: ['pinned', 'split/db', 'split/web'], n2: [], n3: [] }).map(([name, down]) => ({
    what: `a power cut of ${name} does what what-if has said`,
    play: async (site: ProjectSite) => deepEqual(await cutAndCompare(site, site.lab.host(name)), down),
  })),
  {
    what: 'after the printed remedies, nothing stays down without n1',
    async play(site) {
      const [n1] = site.lab.hosts
      await atRest(site)
      for (const { kind, name = '', remedy = '' } of (await whatIf(n1, 'n1')).consequences)
        for (const [, command] of kind === 'project' ? remedy.matchAll(/`(.+?)`/g) : []) {
          site.options.tell(command)
          const confirmed = command.includes(' backup ') ? `${command} --yes` : command
          await asAdmin(n1, confirmed.replace('FOLDER', `./${name.split('/')[0]}`), 300_000)
        }
      await atRest(site)
      const { code, consequences } = await whatIf(n1, '')
      deepEqual([code, consequences.filter(({ kind, remedy }) => kind === 'project' && remedy)], [0, []])
      deepEqual(await cutAndCompare(site, n1), [])
    },
  },
]

/** Returns the groups that have stayed down. @throws Error if the forecast was wrong */
async function cutAndCompare(site: ProjectSite, victim: Host): Promise<readonly string[]> {
  const { lab, options } = site
  await atRest(site)
  const [before, holder] = [await serving(lab.hosts), await lab.holder()]
  const { code, consequences } = await whatIf(lab.others(victim)[0], victim.name)
  const said = (kind: Consequence['kind'], name?: string) =>
    consequences.find((each) => each.kind === kind && (name === undefined || each.name === name))
  for (const { kind, name = kind, text, notes = [] } of consequences)
    options.tell(`without ${victim.name}, ${name}: ${[text, ...notes].join('; ')}`)
  const cutAtMs = Date.now()
  await victim.cutPower()
  const compare = async (): Promise<Record<string, string[]>> => {
    ok(Date.now() - cutAtMs > AFTERMATH_MS)
    const after = await serving(lab.hosts)
    for (const name of GROUPS) {
      const { outcome, to = [], notes = [] } = said('project', name) ?? {}
      const expected =
        outcome === 'down' ? [] : [...before[name].filter((host) => host !== victim.name), ...to].sort()
      const text = `${name} is served by [${after[name]}], not by [${expected}]`
      if (notes.some((note) => note.includes('their order decides')))
        equal(after[name].length, expected.length, text)
      else deepEqual(after[name], expected, text)
      if (before[name].includes(victim.name) && outcome !== 'down')
        equal(outcome, after[name].length < before[name].length ? 'reduced' : 'moves', name)
    }
    return after
  }
  const after = await eventually('the forecast comes true', compare, 120_000)
  const successor = await lab.holder()
  options.tell(`after the cut of ${victim.name}, ${successor.name} has the address; ${JSON.stringify(after)}`)
  equal(said('address')?.outcome, successor === holder ? 'holds' : 'moves')
  ok(said('address')?.to?.includes(successor.name) ?? true, `${successor.name} has the address`)
  if (before.standby.includes(victim.name)) {
    const lostMs =
      cutAtMs - 1000 * Number(await inside(await containerOf(lab.hosts, 'standby/app'), 'cat /data/found'))
    options.tell(`the last write that the standby has was made ${lostMs} ms before the cut`)
    // The cut meets another phase of the copying than the forecast did, and the clock writes whole seconds once a second.
    ok(
      Math.abs(lostMs - 1000 * Number(said('project', 'standby')?.lostSeconds)) <= ROUND_MS + 2000,
      `${lostMs} ms are lost`,
    )
  }
  const down = GROUPS.filter((name) => after[name].length === 0)
  equal(code, down.length > 0 ? 1 : 0, 'the exit code')
  return down
}

/** Types `what-if` on a host, and returns its exit code and its forecast. */
export async function whatIf(
  host: Host,
  target: string,
): Promise<{ code: number; consequences: Consequence[] }> {
  const { code, out, err } = await host.run(`constellation what-if ${target} --json`)
  ok(out !== '', err)
  return {
    code,
    consequences: (JSON.parse(out) as WhatIfAnswer).scenarios.flatMap(({ consequences }) => consequences),
  }
}

/** Returns the hosts on which each group answers. A web copy counts only if it reaches its database. */
async function serving(hosts: readonly Host[]): Promise<Record<string, string[]>> {
  const hostsOf = async (name: string): Promise<[string, string[]]> => {
    const containers = await containersOf(hosts, name.includes('/') ? name : `${name}/app`)
    const answers = await Promise.all(
      containers.map((each) => greet(each, name === 'split/web' ? 'db' : '127.0.0.1')),
    )
    return [name, containers.flatMap(({ host }, at) => (answers[at] === '' ? [] : host.name))]
  }
  return Object.fromEntries(await Promise.all(GROUPS.map(hostsOf)))
}

/** Boots a host that is off, and waits until all copies serve, all spares have prepared and all standbys are armed. */
async function atRest(site: ProjectSite): Promise<void> {
  const { hosts } = site.lab
  await site.mend()
  const look = async (): Promise<void> => {
    for (const name of new Set(GROUPS.map((each) => each.split('/')[0]))) {
      const {
        summary,
        copies,
        standby,
        groups = [{ standby }],
      } = await api<ProjectDetail>(hosts[0], `projects/${name}`)
      const states = [summary, ...copies, ...groups.flatMap((each) => each.standby ?? [])].map(
        ({ state }) => state,
      )
      ok(
        states.every((state) => ['running', 'ready', 'armed'].includes(state)),
        `${name}: ${states}`,
      )
    }
    deepEqual(
      Object.values(await serving(hosts)).map(({ length }) => length),
      [1, 1, 1, 2, 1, 3],
    )
  }
  await eventually('the projects are at rest', look, 120_000)
}
