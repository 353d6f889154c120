/** Lets the scheduler of a commit take a move of each kind on its own model hosts, and writes each step to test/fixtures/COMMIT-moves.json. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { MoveReport } from '../../../../../providers/projects/model/report.ts'
import type { Cluster } from '../../../../../providers/projects/schedule/cluster.ts'
import { unpack } from '../../old-release.ts'
import {
  commitArgument,
  type MoveMoment,
  PROJECTS_COMMITS,
  type StoredMove,
  writeFixture,
} from './fixture.ts'

const TICKS_MAX = 400

const commit = commitArgument()
const source = mkdtempSync(join(tmpdir(), 'constellation-old-'))
process.on('exit', () => rmSync(source, { recursive: true }))
unpack(commit, source, 'ours')
const code = (path: string) => import(join(source, 'providers/projects', path))
const models = (path: string) => import(join(source, 'test/providers/projects/schedule', path))
const { moved } = await code('schedule/move-command.ts')
const { restored, rolledBackWithData, takenOver } = await code('schedule/standby/commands.ts')
const { restoredTogether } = await code(
  commit === PROJECTS_COMMITS['0.7.0'] ? 'groups/restore-command.ts' : 'backups/restore/groups-command.ts',
)
const { content, Model, VOLUME } = await models('model.ts')
const { backupOf } = await models('model-backup.ts')
const { StandbyModel } = await models('standby/model.ts')
const { GroupsModel } = await models('groups/model.ts')

const plain = () => new Model().deploy(content('a', { data: [VOLUME] })).pass(15)
const pooled = (flags = {}) => new StandbyModel().deploy('a', { isWanted: true, ...flags }).pass(30)
const snapshotsOf = (model) => model.holder.keeper.poolOf(model.record).snapshots
const moveTo = (to: string) => (record, cluster) => moved(record, { id: 'm1', to }, cluster)

const composeOf = (web: string) =>
  JSON.stringify({
    services: {
      db: { image: 'db', volumes: ['db:/data'] },
      queue: { image: 'queue', volumes: ['queue:/queue'] },
      web: { image: web },
    },
    volumes: { db: {}, queue: {} },
  })

async function split() {
  const model = new GroupsModel()
  const services = { web: { copies: { min: 2, max: 2 } }, queue: { on: { kind: 'nodes', nodes: ['n3'] } } }
  await model.deploy(composeOf('web:1'), { services })
  await model.settle()
  return { model, services }
}

/** Each scene returns a model in which the move has just begun, or is about to. */
const SCENES = {
  plain: () => plain().command(moveTo('n2')),
  adoption: () => new StandbyModel().deploy('a').pass(20).deploy('a', { isWanted: true }),
  release: () => pooled().deploy('a', { isWanted: false }),
  switchover: () => pooled().command(moveTo('n2')),
  takeover: () => pooled().set('n1', 'off'),
  'forced-takeover': () =>
    pooled({ takeover: 'manual' })
      .set('n1', 'off')
      .pass(60)
      .command((record, cluster) => takenOver(record, 'm1', cluster)),
  'restore of a snapshot': () => {
    const model = pooled()
    const snapshot = snapshotsOf(model)[0].name
    return model.command((record, cluster) => restored(record, { id: 'm1', snapshot }, cluster))
  },
  'rollback with data': () => {
    const model = pooled().deploy('b').pass(20)
    const order = { id: 'm1', by: 'ann', snapshots: snapshotsOf(model) }
    return model.command((record, cluster) => rolledBackWithData(record, order, cluster))
  },
  'restore of a backup': () => {
    const model = plain()
    const backup = backupOf(model.record)
    model.deploy(content('b', { data: [VOLUME] })).pass(15)
    return model.restore(backup, 7, 'n2')
  },
  'restore of a backup into a pool': () => {
    const model = pooled()
    const backup = backupOf(model.record)
    return model.deploy('b').pass(20).restore(backup)
  },
  'move of a group': async () => {
    const { model } = await split()
    await model.command(moveTo('n4'), model.groups.find(({ partOf, homes }) => partOf && homes.length).name)
    return model
  },
  'restore of groups': async () => {
    const { model, services } = await split()
    const commands = model.groups.map((each, at) => ({ ...backupOf(each), id: `m${at}` }))
    await model.deploy(composeOf('web:2'), { services })
    await model.settle()
    await model.command((_, cluster) =>
      restoredTogether({ project: 'shop', commands, spared: [], former: [] }, cluster),
    )
    return model
  },
}

function momentOf(step: string, cluster: Cluster): MoveMoment {
  const { nowMs, nodes, projects } = cluster
  const names = projects.map(({ name }) => name)
  return structuredClone({
    ...{ step, nowMs, nodes, projects },
    reports: names.flatMap((name) => [...cluster.reportsOf(name).values()]),
    pools: names.flatMap((name) => [...cluster.poolsOf(name).values()]),
    moves: Object.fromEntries(names.map((name) => [name, cluster.moveOf(name)]).filter(([, each]) => each)),
  })
}

async function record(model): Promise<StoredMove> {
  const moments: MoveMoment[] = []
  const answers: Record<string, MoveReport> = {}
  for (let tick = 0; tick < TICKS_MAX; tick++) {
    const { projects }: Cluster = model.cluster
    const step = projects.find(({ move }) => move !== null)?.move?.step
    if (step === undefined && moments.length > 0 && projects.every(({ rollout }) => rollout === null))
      return { moments, answers, end: projects }
    const moment = momentOf(step ?? '', model.cluster)
    if (step !== undefined && step !== moments.at(-1)?.step) moments.push(moment)
    for (const [name, report] of Object.entries(moment.moves)) answers[`${name}/${report.state}`] = report
    await model.pass(0.5)
  }
  assert.fail('the move does not end')
}

const fixture: Record<string, StoredMove> = {}
for (const [name, scene] of Object.entries(SCENES)) fixture[name] = await record(await scene())
writeFixture(`${commit}-moves`, fixture, 4)
