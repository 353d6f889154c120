import { execFileSync } from 'node:child_process'
import { lstatSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Moves } from '../../providers/projects/data/on-engines/moves.ts'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import { safety } from '../../safety.ts'
import { unavailable } from '../docker/own-namespace.ts'
import { fillOddly, type RealHost } from './hosts.ts'

const ODD = `for name in -rf ' ' '*' '...' '..a' 'a\\b' '$(id)' "it's" "$(printf 'caf\\351\\t\\033')"; do echo odd >"./$name"; done
mkdir sub; mknod disk b 240 0; ln disk sub/disk; ln pipe sub/pipe; ln pipe "$(printf 'sub/\\351%0200d' 0)"
ln -s ../../../../../nowhere up; ln -s loop loop; ln -s "$(printf 'caf\\351')" latin; ln -P up sub/up; touch -d 2001-01-01 sub`

/** Moves of everything that a folder can hold. */
export function oddFileScenarios(t: Test, n1: RealHost, n2: RealHost): void {
  for (const [name, withHelpers] of Object.entries({ 'odd-live': [n1, n2], 'odd-stopped': [] }))
    t.test(`links that lead upwards, and pipes and devices with several names: ${name}`, async (t) => {
      const shape = await shapeOf({ db: ['db:/a', './up:/b'] })
      const project = await n1.deploy(projectOf(name, shape))
      const places = project.homes[0]?.places ?? {}
      for (const place of Object.values(places)) {
        fillOddly(n1.pathOf(place), 1e6)
        execFileSync('sh', ['-ec', ODD], { cwd: n1.pathOf(place) })
      }
      const contents = n1.contents(places)
      const moves = await Moves.start(t, [n1, n2], project, withHelpers)
      t.match(await moves.step('m1', n2, 'preparing'), {
        state: 'checked',
        text: withHelpers.length > 0 ? /can take the data$/ : /can take the data\. Warning/,
      })
      const report = await moves.move('m1', n2)
      t.same(n2.contents(report.places), contents, safety('the copy is equal'))
      const copy = n2.pathOf(report.places['volume:db'])
      t.same(
        ['pipe', 'disk'].map((name) => lstatSync(join(copy, name)).nlink),
        [3, 2],
      )
      t.equal(report.bytes < 1e6, withHelpers.length > 0, `${report.bytes} bytes were copied after the stop`)
    })

  const skip = unavailable(['setcap']) ?? false
  t.test('a pass brings a capability and a deleted pipe, and no unchanged file', { skip }, async (t) => {
    const project = await n1.deploy(projectOf('live', await shapeOf({ db: ['./up:/b'] })))
    const [{ places }, folder] = [project.homes[0], join(n1.dataDir(), 'live/up')]
    fillOddly(folder, 1e6)
    const moves = await Moves.start(t, [n1, n2], project, [n1, n2])
    t.match(await moves.step('m1', n2, 'preparing'), { state: 'checked' })
    rmSync(join(folder, 'pipe'))
    execFileSync('setcap', ['cap_net_raw=p', join(folder, '.wh.hidden')])
    const report = await moves.move('m1', n2)
    t.same(n2.contents(report.places), n1.contents(places), safety('the copy is equal'))
    t.ok(report.bytes < 1e6, `${report.bytes} bytes were copied after the stop`)
    t.match(String(execFileSync('getcap', [join(n2.dataDir(), 'live.m1/up/.wh.hidden')])), /cap_net_raw/)
  })
}
