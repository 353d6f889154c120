import type { Test } from 'tap'
import { ANCHOR_LABEL } from '../../../providers/projects/data/anchor/anchor.ts'
import { AnchorKeeper } from '../../../providers/projects/data/anchor/keeper.ts'
import type { Project } from '../../../providers/projects/model/project.ts'
import { NEVER } from '../../providers/projects/data/on-engines/host.ts'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { RealHost } from './hosts.ts'

const PATIENCE = { within: 60_000 }

/** What keeps Docker from deleting the volumes of projects. */
export function anchorScenarios(t: Test, host: RealHost): void {
  const { storage } = host
  /** Each anchor as its state and its volumes. */
  const anchors = async (): Promise<string[]> => {
    const filters = { label: [ANCHOR_LABEL] }
    const all = await storage.call(NEVER, (docker) => docker.listContainers({ all: true, filters }))
    return all.map(({ State, Mounts }) =>
      [State, ...Mounts.flatMap(({ Name }) => Name ?? []).sort()].join(' '),
    )
  }
  const holds = (volumes: string) =>
    until(async () => (await anchors()).join() === (volumes && `running ${volumes}`), {
      ...PATIENCE,
      why: anchors,
    })

  t.test('the anchor follows the records, and no prune takes the volumes that it holds', async (t) => {
    const shape = await shapeOf(
      { web: ['db:/db', 'old:/old', 'cache:/cache'] },
      { 'x-constellation': { disposable: ['cache'] } },
    )
    const deployed = await host.deploy(projectOf('kept', shape))
    await host.docker('volume create kept_cache')
    await host.docker('volume create --label com.docker.compose.project=kept kept_db_replaced_r1')
    await host.docker(`volume create -o type=none -o o=bind -o device=${host.folder('bound')} kept_bound`)
    const { places } = deployed.homes[0]
    const more = { 'volume:bound': { volume: 'kept_bound' }, 'volume:lost': { volume: 'kept_lost' } }
    const stopped: Project = {
      ...projectOf('kept', await shapeOf({ web: ['db:/db'] }), { wanted: 'stopped', current: 1 }),
      homes: [{ node: host.node, places: { ...places, ...more } }],
    }
    const world = { records: null as Map<string, Project> | null, anchors: 0 }
    const keeper = new AnchorKeeper(host, {
      records: () => world.records,
      reports: () => new Map(),
      anchors: () => String(world.anchors),
      onChange: () => {},
    })
    const record = (project: Project): void => {
      world.records = new Map([[project.name, project]])
      keeper.review()
    }
    keeper.start()
    t.teardown(() => keeper.stop())
    record(stopped)
    const ALL = 'kept_db kept_db_replaced_r1 kept_old'
    await holds(ALL)
    const reports = new Map([['kept', { project: 'kept' }]])
    t.strictSame(keeper.withWarnings(reports), reports)

    await host.docker('system prune --force --volumes')
    await host.docker('volume prune --force')
    t.equal(
      (await host.volumes('kept_')).join(' '),
      `kept_bound ${ALL}`,
      safety('only what is disposable goes'),
    )

    await host.docker(`rm --force ${await host.docker(`ps --quiet --filter label=${ANCHOR_LABEL}`)}`)
    world.anchors++
    keeper.review()
    await t.resolves(holds(ALL), 'a removed anchor comes back')

    record({ ...stopped, homes: [{ node: 'elsewhere', places }] })
    await t.resolves(holds(''), 'a former host has none')
    record({ ...stopped, homes: [], formerHomes: [{ node: host.node, places }] })
    await t.resolves(holds(ALL), 'data that only a rollback needs are held')
    record({ ...stopped, wanted: 'removed' })
    await t.resolves(holds(''), 'a removed project has none')
  })

  t.test('the anchor outlasts the engine, and yields only to the deletions of the agent', async (t) => {
    for (const name of ['one', 'two', 'three']) await host.docker(`volume create held_${name}`)
    t.equal(await storage.anchor.hold(['held_one', 'held_two', 'held_three'], NEVER), null)
    await host.engine.end()
    await host.engine.start()
    await holds('held_one held_three held_two')
    await t.rejects(host.docker('volume rm held_one'), /volume is in use/)

    const user = await host.container('other', 'web', ['held_two:/data'])
    t.equal(await storage.deleteVolume('held_two', NEVER), false, 'another container still counts')
    t.equal(await storage.deleteVolume('held_one', NEVER), true)
    t.strictSame(await anchors(), ['running held_three held_two'], 'the other volumes stay held')

    await t.rejects(storage.anchor.hold(['held_one', 'held_two'], NEVER))
    t.strictSame(
      await host.volumes('held_'),
      ['held_three', 'held_two'],
      safety('it creates no empty volume'),
    )
    t.strictSame(await anchors(), ['running held_three held_two'])
    await host.docker(`rm ${user}`)
    for (const name of ['held_two', 'held_three']) t.equal(await storage.deleteVolume(name, NEVER), true)
    t.strictSame(await anchors(), [])
  })
}
