// @long
/* Moves whose helper containers copy while the project runs. */

import * as fs from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { fill, NEVER } from '../../../providers/projects/data/on-engines/host.ts'
import { projectOf, shapeOf } from '../../../providers/projects/data/records.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { onTwoHosts, type SimulatedHost, type Site } from './site.ts'

const BYTES = 5e6

async function running(t: Test, { n1, n2, movesOf }: Site, name: string, withHelpers = [n1, n2]) {
  const project = await n1.deploy(projectOf(name, await shapeOf({ db: ['db:/a', './up:/b', './other:/c'] })))
  const places = project.homes[0]?.places ?? {}
  const [volume, folder] = [n1.pathOf(places['volume:db']), join(n1.dataDir(), name, 'up')]
  fill(volume, BYTES)
  fill(folder)
  const moves = await movesOf(project, withHelpers)
  const prepare = async () => {
    const report = await moves.step('m1', n2, 'preparing')
    t.equal(report.state, 'checked', report.text)
    fs.rmSync(join(volume, 'dangling'))
    fs.writeFileSync(join(folder, 'late'), 'write')
    return report
  }
  const finish = async (isWhole: boolean) => {
    const contents = n1.contents(places)
    const report = await moves.move('m1', n2)
    t.same([n2.contents(report.places), n1.contents(places)], [contents, contents], safety('no byte is lost'))
    t.equal(report.bytes > BYTES, isWhole, `${report.bytes} bytes were copied after the stop`)
    await until(async () => (await helpersOf(n1)).length + (await helpersOf(n2)).length === 0)
  }
  return { moves, folder, prepare, finish }
}

onTwoHosts('only changes are copied after the stop, and only for the target', async (t, site) => {
  const { n1 } = site
  const { moves, prepare, finish } = await running(t, site, 'live')
  const own = await n1.container('live', 'db', ['live_db:/a'])
  await n1.engine.ask(`POST /containers/${own}/start`)
  await prepare()
  for (const kind of ['changes', 'tree-digest']) await t.rejects(moves.ask('n2', kind, 'm1'), /no such move/)
  await t.rejects(moves.ask('n3', 'live-changes', 'm1'), /no such move/)
  await n1.engine.ask(`DELETE /containers/${own}?force=true`)
  await finish(false)
})

onTwoHosts('passes go on after cut connections and killed helpers', async (t, site) => {
  const { n1, n2 } = site
  const { moves, prepare, finish } = await running(t, site, 'resumed')
  const faults = ['live-changes', 'changes', 'tree-digest']
  moves.onRequest = (kind, socket) => {
    if (kind !== faults[0]) return
    if (faults.shift() === 'live-changes')
      socket.on('readable', () => socket.bytesRead > 1e6 && socket.destroy())
    else socket.destroy()
  }
  await prepare()
  for (const host of [n1, n2]) {
    for (const { Id } of await helpersOf(host)) await host.engine.ask(`POST /containers/${Id}/kill`)
    await until(async () => (await helpersOf(host)).length === 0)
  }
  await finish(false)
  t.same(faults, [])
})

onTwoHosts(
  'an early copy is not taken for the data, and a cancelled move leaves nothing',
  async (t, site) => {
    const { n1, n2 } = site
    const { moves, prepare } = await running(t, site, 'early')
    await prepare()
    t.same(await n2.volumes('early_'), ['early_db_m1'])
    t.match(
      await n2.survey('early', await shapeOf({ db: ['db:/a', './up:/b'] })),
      { places: {}, unused: [] },
      safety('no survey finds it'),
    )
    await moves.end('m1', 'given-up')
    await until(
      async () => !fs.existsSync(n2.marks.pathOf('early', 'copy-m1')) && (await helpersOf(n1)).length === 0,
      { within: 60_000 },
    )
    t.same(
      [await n2.volumes('early_'), await helpersOf(n2), fs.existsSync(join(n2.dataDir(), 'early.m1'))],
      [[], [], false],
    )
  },
)

for (const node of ['n1', 'n2'] as const)
  onTwoHosts(`all is copied after the stop if only ${node} knows passes`, async (t, site) => {
    const { prepare, finish } = await running(t, site, `only-${node}`, [site[node]])
    await prepare()
    await finish(true)
  })

onTwoHosts('all is copied after the stop if the helpers fail', async (t, site) => {
  const { n2 } = site
  const { folder, prepare, finish } = await running(t, site, 'unfit')
  // No hard link can be created between two mounts.
  fs.linkSync(join(folder, '.wh.hidden'), join(folder, '../other/link'))
  t.match((await prepare()).text, /only after the stop \(n2: tar has failed/)
  t.same(await n2.volumes('unfit_'), [])
  fs.rmSync(join(folder, '../other/link'))
  await finish(true)
})

onTwoHosts('all is copied again if a folder was replaced', async (t, site) => {
  const { folder, prepare, finish } = await running(t, site, 'replaced')
  await prepare()
  fs.renameSync(folder, `${folder}.old`)
  fill(folder)
  await finish(true)
})

onTwoHosts('a write after the last pass is noticed', async (t, site) => {
  const { n2 } = site
  const { moves, folder, prepare } = await running(t, site, 'written')
  await prepare()
  moves.onRequest = (kind) => kind === 'tree-digest' && fs.writeFileSync(join(folder, 'late'), 'later')
  await moves.move('m1', n2)
  t.equal(
    fs.readFileSync(join(n2.dataDir(), 'written.m1/up/late'), 'utf8'),
    'later',
    safety('no write is lost'),
  )
})

function helpersOf({ storage }: SimulatedHost) {
  return storage.call(NEVER, (docker) =>
    docker.listContainers({ all: true, filters: { name: ['constellation-moves'] } }),
  )
}
