import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { NEVER } from '../../providers/projects/data/on-engines/host.ts'
import { Moves } from '../../providers/projects/data/on-engines/moves.ts'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { unavailable } from '../docker/own-namespace.ts'
import { fillOddly, type RealHost } from './hosts.ts'

const BYTES = 5e6

/** Moves that copy while the project runs, with real helper containers. */
export function passScenarios(t: Test, n1: RealHost, n2: RealHost): void {
  async function running(t: Test, name: string, withHelpers = [n1, n2]) {
    const project = await n1.deploy(
      projectOf(name, await shapeOf({ db: ['db:/a', './up:/b', './other:/c'] })),
    )
    const places = project.homes[0]?.places ?? {}
    const [volume, folder] = [n1.pathOf(places['volume:db']), join(n1.dataDir(), name, 'up')]
    fillOddly(volume, BYTES)
    fillOddly(folder)
    const moves = await Moves.start(t, [n1, n2], project, withHelpers)
    const prepare = async () => {
      const report = await moves.step('m1', n2, 'preparing')
      t.equal(report.state, 'checked', report.text)
      fs.rmSync(join(volume, 'pipe'))
      fs.writeFileSync(join(folder, 'late'), 'write')
      return report
    }
    const finish = async (isWhole: boolean) => {
      const contents = n1.contents(places)
      const report = await moves.move('m1', n2)
      t.same(
        [n2.contents(report.places), n1.contents(places)],
        [contents, contents],
        safety('no byte is lost'),
      )
      t.equal(report.bytes > BYTES, isWhole, `${report.bytes} bytes were copied after the stop`)
      await until(async () => (await helpersOf(n1)).length + (await helpersOf(n2)).length === 0)
    }
    return { moves, folder, prepare, finish }
  }

  const skip = unavailable(['setcap']) ?? false
  t.test('only changes are copied after the stop, also capabilities', { skip }, async (t) => {
    const { moves, folder, prepare, finish } = await running(t, 'live')
    execFileSync('mknod', [join(folder, 'device'), 'c', '1', '3'])
    const own = await n1.container('live', 'db', ['live_db:/a'])
    await n1.engine.ask(`POST /containers/${own}/start`)
    await prepare()
    for (const kind of ['changes', 'tree-digest'])
      await t.rejects(moves.ask('n2', kind, 'm1'), /no such move/)
    await t.rejects(moves.ask('n3', 'live-changes', 'm1'), /no such move/)
    execFileSync('setcap', ['cap_net_raw=p', join(folder, '.wh.hidden')])
    await n1.engine.ask(`DELETE /containers/${own}?force=true`)
    await finish(false)
    t.match(String(execFileSync('getcap', [join(n2.dataDir(), 'live.m1/up/.wh.hidden')])), /cap_net_raw/)
  })

  t.test('passes go on after cut connections and killed helpers', async (t) => {
    const { moves, prepare, finish } = await running(t, 'resumed')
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

  t.test('an early copy is not taken for the data, and a cancelled move leaves nothing', async (t) => {
    const { moves, prepare } = await running(t, 'early')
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
  })

  for (const host of [n1, n2])
    t.test(`all is copied after the stop if only ${host.node} knows passes`, async (t) => {
      const { prepare, finish } = await running(t, `only-${host.node}`, [host])
      await prepare()
      await finish(true)
    })

  t.test('all is copied after the stop if the helpers fail', async (t) => {
    const { folder, prepare, finish } = await running(t, 'unfit')
    // No hard link can be created between two mounts.
    fs.linkSync(join(folder, '.wh.hidden'), join(folder, '../other/link'))
    t.match((await prepare()).text, /only after the stop \(n2: tar has failed/)
    t.same(await n2.volumes('unfit_'), [])
    fs.rmSync(join(folder, '../other/link'))
    await finish(true)
  })

  t.test('all is copied again if a folder was replaced', async (t) => {
    const { folder, prepare, finish } = await running(t, 'replaced')
    await prepare()
    fs.renameSync(folder, `${folder}.old`)
    fillOddly(folder)
    await finish(true)
  })

  t.test('a write after the last pass is noticed', async (t) => {
    const { moves, folder, prepare } = await running(t, 'written')
    await prepare()
    moves.onRequest = (kind) => kind === 'tree-digest' && fs.writeFileSync(join(folder, 'late'), 'later')
    await moves.move('m1', n2)
    t.equal(
      fs.readFileSync(join(n2.dataDir(), 'written.m1/up/late'), 'utf8'),
      'later',
      safety('no write is lost'),
    )
  })
}

function helpersOf({ storage }: RealHost) {
  return storage.call(NEVER, (docker) =>
    docker.listContainers({ all: true, filters: { name: ['constellation-moves'] } }),
  )
}
