/* `constellation what-if` against power cuts. What runs is read from the engines, and not from the agents. */

import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { WhatIfAnswer } from '../../../../agent/features/what-if/answers.ts'
import { ROUND_MS } from '../../../../providers/projects/model/standby.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { commandsIn, mend } from '../../operator.ts'
import { app, Project } from '../../project.ts'
import { type Ledger, ledgerFile, withLedger } from '../standby/ledger.ts'

/** By the name in a forecast, the name for Compose and the number of copies. */
const GROUPS = {
  pinned: ['pinned', 1],
  guarded: ['guarded', 1],
  shop: ['shop', 1],
  spread: ['spread', 2],
  'split/db': ['split', 1],
  'split/web': ['split--web', 3],
} as const
/** By then the leases of a lost host have ended, so that what has not started stays down. */
const AFTERMATH_MS = 30_000

/** Returns the hosts on which each group serves. A web copy counts only while its database runs. */
function serving({ servers }: Ledger): Record<string, string[]> {
  const hostsOf = (name: string) => new Project(servers, name).running().map((each) => each.slice(0, 2))
  const all = Object.fromEntries(Object.entries(GROUPS).map(([group, [name]]) => [group, hostsOf(name)]))
  return all['split/db'].length > 0 ? all : { ...all, 'split/web': [] }
}

async function forecast(server: Server, target = '') {
  const { code, out } = await server.run(`what-if --json ${target}`.trim())
  const all = (JSON.parse(out) as WhatIfAnswer).scenarios.flatMap(({ consequences }) => consequences)
  return { code, projects: all.filter(({ kind }) => kind === 'project') }
}

/** Boots a host that is off, and waits until all copies serve, all spares have prepared and all standbys are armed. */
async function atRest(ledger: Ledger): Promise<void> {
  await mend(ledger.servers)
  for (const name of ['pinned', 'guarded', 'shop', 'spread', 'split'])
    await new Project(ledger.servers, name).until(({ summary, copies, standby, groups = [{ standby }] }) =>
      [summary, ...copies, ...groups.flatMap((each) => each.standby ?? [])].every(({ state }) =>
        /running|ready|armed/.test(state),
      ),
    )
  await until(() =>
    Object.entries(GROUPS).every(([group, [, count]]) => serving(ledger)[group].length === count),
  )
}

/** Tells whether a power cut does what the forecast has said, and leaves these groups down. */
async function comesTrue(t: Test, ledger: Ledger, victim: Server, down: readonly string[]): Promise<boolean> {
  await atRest(ledger)
  const before = serving(ledger)
  const witness = ledger.servers.find((each) => each !== victim) as Server
  const [{ code, projects }, cutMs] = await ledger.whileWriting(async () => {
    const said = [await forecast(witness, victim.name), victim.host.nowMs()] as const
    victim.host.powerOff()
    await sleep(AFTERMATH_MS)
    return said
  })
  const after = serving(ledger)
  for (const group of Object.keys(GROUPS)) {
    const { outcome, to = [], notes = [] } = projects.find(({ name }) => name === group) ?? {}
    const [found, what] = [after[group], `without ${victim.name}, ${group} is as foretold`]
    const expected =
      outcome === 'down' ? [] : [...before[group].filter((host) => host !== victim.name), ...to].sort()
    if (notes.some((note) => note.includes('their order decides')))
      t.equal(found.length, expected.length, what)
    else t.strictSame(found, expected, what)
    if (before[group].includes(victim.name) && outcome !== 'down')
      t.equal(outcome, found.length < before[group].length ? 'reduced' : 'moves', what)
  }
  const [lost] = await ledger.takeLost()
  const lostSeconds = projects.find(({ name }) => name === 'shop')?.lostSeconds ?? 0
  // The forecast cannot know which phase of the copying the cut will meet.
  t.ok(
    Math.abs(cutMs - (lost?.atMs ?? cutMs) - 1000 * lostSeconds) <= ROUND_MS + 1000,
    'so are the lost writes',
  )
  t.strictSame(
    [Object.keys(GROUPS).filter((group) => after[group].length === 0), code],
    [down, down.length > 0 ? 1 : 0],
  )
  return t.passing()
}

t.test(
  'a power cut of each host does what `what-if` has said, and after its remedies nothing stays down',
  async (t) => {
    await withLedger(async (ledger) => {
      const [n1, n2, n3] = ledger.servers
      const deploy = (name: string, services: object, flags: string) =>
        new Project(ledger.servers, name).deploy({ services, volumes: { data: {} } }, flags)
      await deploy('pinned', { app: app(1) }, '--on n1')
      await ledger.deploy(ledgerFile(1), '--on n3 --standby-on n2')
      await deploy('guarded', { app: app(1) }, '--once')
      await deploy('spread', { app: app(1) }, '--copies 2')
      // The world has no networks across hosts.
      const alone = { network_mode: 'none' }
      const split = {
        db: app(1, { ...alone, volumes: ['data:/data'] }),
        web: app(1, { ...alone, depends_on: ['db'] }),
      }
      await deploy('split', split, '--on db=n1 --copies web=3')
      if (!(await comesTrue(t, ledger, n1, ['pinned', 'split/db', 'split/web']))) return
      for (const victim of [n2, n3]) await comesTrue(t, ledger, victim, [])

      await atRest(ledger)
      for (const { name = '', remedy = '' } of (await forecast(n1, 'n1')).projects)
        for (const words of commandsIn(remedy))
          await n1.must(
            words.replace('FOLDER', `/srv/${name.split('/')[0]}`) +
              (words.includes(' backup ') ? ' --yes' : ''),
          )
      await atRest(ledger)
      const { code, projects } = await forecast(n1)
      t.strictSame([code, projects.filter(({ remedy }) => remedy)], [0, []])
      await comesTrue(t, ledger, n1, [])
    })
  },
)
