// @long
/* Moves that copy through the engines while the project is stopped. Their hosts share all absolute paths. */

import { appendFileSync, chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DataLocations } from '../../../../providers/projects/data/places.ts'
import type { DataPlace } from '../../../../providers/projects/model/project.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { fill } from '../../../providers/projects/data/on-engines/host.ts'
import { projectOf, shapeOf } from '../../../providers/projects/data/records.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { onTwoHosts, type Site } from './site.ts'

const OUTDATED = { code: 'PRJ_NO_DATA', message: /is outdated/ }

/** A project with filled data on n1. */
async function running(
  { n1, movesOf }: Site,
  name: string,
  volumes = ['db:/a'],
  bytes = 1000,
  image = 'localhost/bb:1',
) {
  const shape = await shapeOf({ db: { image, volumes } })
  const project = await n1.deploy(projectOf(name, shape))
  const places: DataLocations = project.homes[0]?.places ?? {}
  for (const place of Object.values(places)) fill(n1.pathOf(place), bytes)
  return {
    shape,
    project,
    places,
    contents: n1.contents(places),
    moves: await movesOf(project),
  }
}

const isSettled = ({ n1, n2 }: Site, name: string, id: string) =>
  until(
    () =>
      JSON.parse(readFileSync(n1.marks.pathOf(name, `left-${id}`), 'utf8')).isFinal &&
      !existsSync(n2.marks.pathOf(name, `copy-${id}`)),
  )

onTwoHosts('a volume that has had two keys stays one volume', async (t, site) => {
  const { n1, n2 } = site
  const { places, moves } = await running(site, 'renamed')
  const place = places['volume:db'] as DataPlace
  await moves.set({ homes: [{ node: 'n1', places: { 'volume:old': place, ...places } }] })
  const moved = (await moves.move('m1', n2)).places
  t.same(moved['volume:old'], moved['volume:db'], safety('a rollback finds the data that were written since'))
  t.same(n2.contents({ 'volume:db': moved['volume:db'] as DataPlace }), n1.contents(places))
})

onTwoHosts('a move copies every byte, keeps the old data, and never starts on them', async (t, site) => {
  const { n1, n2 } = site
  const { shape, project, places, contents, moves } = await running(
    site,
    'whole',
    ['db:/a', './up:/b'],
    3e6,
    'db:1',
  )
  const checked = await moves.step('m1', n2, 'preparing')
  t.match(checked, { state: 'checked', text: 'n2 can take the data' })
  t.equal(sizeText(checked.bytes), '9 MB')
  t.same(await n2.volumes('whole_'), [], 'checking makes nothing')
  const report = await moves.move('m1', n2)
  t.same(n2.contents(report.places), contents, safety('the copy is equal'))
  t.same(n1.contents(places), contents, safety('the old data stay'))
  t.match(
    report.text,
    /stay on n1, and `constellation projects data whole` lists them\. Warning: n1 has a release before/,
  )
  await isSettled(site, 'whole', 'm1')
  t.match(await n1.survey('whole', shape), { places: {}, unused: [], outdated: places })
  t.same((await n2.survey('whole', shape)).places, report.places)
  t.same(await n2.open(moves.project), report.places)
  await t.rejects(n1.open(project), OUTDATED, safety('a restored record does not start on old data'))

  appendFileSync(join(n2.pathOf(report.places['volume:db']), 'big'), 'newer')
  const newer = n2.contents(report.places)
  const { project: afterwards } = moves
  await moves.set({ ...project })
  await moves.store.moves.at('whole').write({ ...report, id: 'none' }, {})
  t.match(
    await moves.step('m1', n2, 'copying'),
    { state: 'failed', text: /is outdated/ },
    'a snapshot of the move',
  )
  await moves.end('m1', 'failed')
  await t.rejects(n1.open(moves.project), OUTDATED)
  await n2.open(afterwards)
  t.same(n2.contents(report.places), newer, safety('a restored move overwrites nothing'))

  await moves.set(afterwards)
  const back = await moves.move('m2', n1)
  t.same(n1.contents(await n1.open(moves.project)), newer, safety('the way back has the newer data'))
  t.same([n1.contents(places), back.places['volume:db']], [contents, { volume: 'whole_db_m2' }])
  await t.rejects(n1.open(project), OUTDATED)
})

onTwoHosts('a move that is cut at each request, or whose target restarts, starts over', async (t, site) => {
  const { n1, n2 } = site
  const { places, contents, moves } = await running(site, 'cut', ['db:/a'], 5e6)
  const faults = ['list', 'send', 'digest', 'leave']
  moves.onRequest = (kind, socket) => {
    if (kind !== faults[0]) return
    faults.shift()
    if (kind === 'list') socket.destroy()
    else if (kind === 'send') socket.on('readable', () => socket.bytesRead > 1e6 && socket.destroy())
    else
      void moves.movers
        .get(n2)
        ?.stop()
        .then(() => moves.movers.get(n2)?.start())
  }
  const report = await moves.move('m1', n2)
  t.same(faults, [])
  t.same([n2.contents(report.places), n1.contents(places)], [contents, contents], safety('no byte is lost'))
})

onTwoHosts(
  'a move that is given up after the copy leaves nothing, and the source starts',
  async (t, site) => {
    const { n1, n2 } = site
    const { project, places, contents, moves } = await running(site, 'undone', ['db:/a', './up:/b'])
    t.equal((await moves.step('m1', n2, 'copying')).state, 'equal')
    await t.rejects(n1.open(project), OUTDATED, safety('the source is marked before the target may start'))
    await moves.end('m1', 'given-up')
    t.same(n1.contents(await n1.open(moves.project)), contents)
    await until(() => !existsSync(n2.marks.pathOf('undone', 'copy-m1')))
    t.same([await n2.volumes('undone_'), existsSync(join(n2.dataDir(), 'undone.m1'))], [[], false])

    const homes = [{ node: 'n2', places: {}, acceptedAt: new Date().toISOString() }]
    await moves.end('m2', 'done', homes)
    await until(
      async () => Object.keys((await n1.marks.read('undone', AbortSignal.timeout(9000))).left).length > 0,
    )
    await t.rejects(n1.open(project), OUTDATED, 'a start without the data makes them outdated too')
    const again = (chosen: DataLocations) => ({
      ...moves.project,
      homes: [{ node: 'n1', places: chosen, acceptedAt: new Date().toISOString() }],
    })
    t.same(
      Object.values(n1.contents(await n1.open(again({})))).map((list) => list.length),
      [1, 1],
      'empty means empty',
    )
    t.same(n1.contents(await n1.open(again(places))), contents, 'the user may choose them')
  },
)

onTwoHosts('a copy that differs in a byte or a mode is not accepted', async (t, site) => {
  const { n1, n2 } = site
  const { moves } = await running(site, 'differs')
  const changes = {
    m1: (file: string) => writeFileSync(file, 'NO UTF-8'),
    m2: (file: string) => chmodSync(file, 0o600),
  }
  const file = join(n1.pathOf({ volume: 'differs_db' }), 'note')
  writeFileSync(file, 'no UTF-8')
  for (const [id, change] of Object.entries(changes)) {
    moves.onRequest = (kind) => kind === 'digest' && change(file)
    t.match(
      await moves.step(id, n2, 'copying'),
      { state: 'failed', text: /differs/ },
      safety('only an equal copy counts'),
    )
    await moves.end(id, 'failed')
  }
})

onTwoHosts('the source serves only its target, and only data at rest', async (t, site) => {
  const { n1, n2 } = site
  const { moves } = await running(site, 'rest')
  const ask = moves.ask.bind(moves)
  const unknown = { message: 'n1 knows of no such move' }
  await t.rejects(ask('n2', 'send', 'm1'), unknown)
  const own = await n1.container('rest', 'db', ['rest_db:/a'])
  await n1.engine.ask(`POST /containers/${own}/start`)
  t.equal((await moves.step('m1', n2, 'preparing')).state, 'checked')
  await t.rejects(ask('n2', 'send', 'm1'), unknown)
  t.match(
    await moves.step('m1', n2, 'copying'),
    { state: 'failed', text: /on n1 still runs/ },
    safety('no copy of live data'),
  )
  await t.rejects(ask('n3', 'send', 'm1'), unknown)
  await t.rejects(ask('n2', 'send', 'm0'), unknown)
  await n1.engine.ask(`DELETE /containers/${own}?force=true`)
  const other = await n1.container('other', 'db', ['rest_db:/a'])
  await n1.engine.ask(`POST /containers/${other}/start`)
  t.match(await moves.step('m2', n2, 'preparing'), {
    state: 'failed',
    text: /can write to the volume "rest_db"/,
  })
})

onTwoHosts(
  'a target without room, or with files at a path, refuses before anything stops',
  async (t, site) => {
    const { n1, n2 } = site
    const taken = await running(site, 'taken', [`${n1.folder('taken')}:/a`])
    t.match(await taken.moves.step('m1', n2, 'preparing'), {
      state: 'failed',
      text: /taken" on n2 is not empty/,
    })
    const { moves } = await running(site, 'small', ['./up:/a'], 20e6)
    // The code of both hosts runs on n1, and asks there for the room.
    n1.mount(join(n2.dataDir(), 'small.m1'), 'tmpfs', 140 * 2 ** 20)
    t.match(await moves.step('m1', n2, 'preparing'), {
      state: 'failed',
      text: /n2 has 147 MB free .* at least 154 MB/,
    })
  },
)
