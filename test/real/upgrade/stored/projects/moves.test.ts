import t from 'tap'
import { reconcileGroups } from '../../../../../providers/projects/groups/reconcile.ts'
import type { Assignment, Project } from '../../../../../providers/projects/model/project.ts'
import { versionOf } from '../../../../../providers/projects/model/record.ts'
import type { CopyReport } from '../../../../../providers/projects/model/report.ts'
import type { ProjectStore } from '../../../../../providers/projects/model/store.ts'
import type { Cluster } from '../../../../../providers/projects/schedule/cluster.ts'
import { Stopwatch } from '../../../../../providers/projects/schedule/stopwatch.ts'
import { safety } from '../../../../safety.ts'
import { type MoveMoment, PROJECTS_COMMITS, readFixture, type StoredMove } from './fixture.ts'
import { KEYS, storeWith } from './store.ts'

const MOVES = Object.values(PROJECTS_COMMITS).flatMap((commit) =>
  Object.entries(readFixture<Record<string, StoredMove>>(`${commit}-moves`)).map(([name, stored]) => ({
    commit,
    name,
    stored,
  })),
)
const ROUNDS_MAX = 50

/** Puts the records of a moment under the keys that they had. */
function open({ projects, reports, pools, moves }: MoveMoment): Promise<ProjectStore> {
  return storeWith(
    Object.fromEntries([
      ...projects.map((each) => [`${KEYS.projects}${each.name}`, each]),
      ...reports.map((each) => [`${KEYS.reports}${each.project}/${each.node}`, each]),
      ...pools.map((each) => [`${KEYS.pools}${each.project}/${each.node}`, each]),
      ...Object.entries(moves).map(([name, each]) => [`${KEYS.moves}${name}`, each]),
    ]),
  )
}

/** The report of a host of the earlier release that has done what it was assigned. */
function reportOn(record: Project, { node, generation, version, prepare }: Assignment): CopyReport {
  const home = record.homes.find((each) => each.node === node)
  return {
    ...{ project: record.name, node, generation, state: 'ready', text: '', downMs: null },
    running: version,
    prepared: prepare,
    data: versionOf(record, version ?? record.current)?.shape.data ?? [],
    places: version === null ? {} : (home?.places ?? {}),
  }
}

/**
 * Lets today's scheduler continue from what is stored. The hosts obey at once, and the target answers as it did then.
 * Returns the records of each round.
 */
function finish(store: ProjectStore, moment: MoveMoment, { answers }: StoredMove): (readonly Project[])[] {
  const { nodes } = moment
  const isUp = ({ node }: Assignment) => nodes.some(({ name, status }) => name === node && status === 'up')
  const reports = new Map(store.reports.values)
  const moves = new Map(store.moves.values)
  const stopwatches = new Map<string, Stopwatch>()
  const byNode = <T extends { project: string; node: string }>(all: ReadonlyMap<string, T>, name: string) =>
    new Map(all.values().flatMap((each) => (each.project === name ? [[each.node, each] as const] : [])))
  let projects = moment.projects.map(({ name }) => store.projects.values.get(name) as Project)
  const rounds = [projects]
  while (projects.some(({ move, rollout }) => move || rollout) && rounds.length < ROUNDS_MAX) {
    const nowMs = moment.nowMs + rounds.length * 1000
    const cluster: Cluster = {
      ...{ nowMs, nodes, projects, isSettled: true, survivesVoterLoss: true, secrets: new Map() },
      canRead: () => true,
      reportsOf: (name) => byNode(reports, name),
      poolsOf: (name) => byNode(store.pools.values, name),
      moveOf: (name) => moves.get(name) ?? null,
      holderOf: (name) =>
        projects
          .find((each) => each.name === name)
          ?.assignments.find((each) => each.isGuarded && each.version !== null && isUp(each))?.node ?? null,
    }
    const laps = new Map(
      projects.map(({ name }) => [name, stopwatches.getOrInsert(name, new Stopwatch()).lap(nowMs)]),
    )
    projects = reconcileGroups(projects, ({ name }) => ({
      ...cluster,
      lasted: laps.get(name),
      cpu: new Map(),
    }))
    rounds.push(projects)
    for (const record of projects) {
      const { name, assignments, move } = record
      for (const each of assignments.filter(isUp)) reports.set(`${name}/${each.node}`, reportOn(record, each))
      if (move?.step === 'preparing') moves.set(name, answers[`${name}/checked`])
      if (move?.step === 'copying') moves.set(name, answers[`${name}/equal`])
    }
  }
  return rounds
}

function byKey(records: readonly { name?: string; project?: string; node?: string }[]): object {
  return Object.fromEntries(records.map((each) => [each.name ?? `${each.project}/${each.node}`, each]))
}

/** What must not depend on the release that has ended a move. */
function resultOf({ name, wanted, current, homes, standby, assignments, outcomes, move, rollout }: Project) {
  return {
    ...{ name, wanted, current, move, rollout },
    homes: homes.map(({ node, places, restoredBy }) => ({ node, places, restoredBy })),
    pool: standby?.pool,
    epochs: standby?.epochs.map(({ number, base, last }) => ({ number, base, last })),
    running: assignments.flatMap(({ node, version }) => (version === null ? [] : `${node}:${version}`)),
    outcomes: outcomes.map(({ of, result }) => `${of} ${result}`),
  }
}

t.test('the fixtures have each kind of move in each of its steps', async (t) => {
  for (const {
    name,
    stored: { moments },
  } of MOVES)
    t.strictSame(
      moments.map(({ step }) => step),
      [...(name.endsWith('takeover') ? [] : ['preparing', 'stopping']), 'copying', 'starting'],
      name,
    )
  const kinds = MOVES.flatMap(({ stored }) =>
    stored.moments[0].projects.flatMap(({ move }) => move?.kind ?? []),
  )
  t.strictSame(
    [...new Set(kinds)],
    ['adoption', 'release', 'switchover', 'takeover', 'forced-takeover', 'restore'],
  )
})

for (const { commit, name, stored } of MOVES) {
  t.test(`a move that ${commit} has begun ends as it did then: ${name}`, async (t) => {
    for (const moment of stored.moments) {
      const store = await open(moment)
      const read = {
        projects: [...store.projects.values.values()],
        reports: [...store.reports.values.values()],
        pools: [...store.pools.values.values()],
      }
      for (const [kind, records] of Object.entries(read))
        t.hasStrict(byKey(records), byKey(moment[kind]), `${moment.step}: the ${kind} are read whole`)
      t.strictSame(Object.fromEntries(store.moves.values), moment.moves)
      const rounds = finish(store, moment, stored)
      t.strictSame(rounds.at(-1)?.map(resultOf), stored.end.map(resultOf), `it goes on from ${moment.step}`)
      const astray = rounds
        .flat()
        .filter(({ homes, assignments }) =>
          assignments.some(
            ({ node, version }) => version !== null && homes.length > 0 && homes[0].node !== node,
          ),
        )
      t.strictSame(astray, [], safety('only the host with the data is told to run'))
    }
  })
}
