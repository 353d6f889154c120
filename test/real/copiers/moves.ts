import { join } from 'node:path'
import type { Test } from 'tap'
import { Moves } from '../../providers/projects/data/on-engines/moves.ts'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { sh } from '../pools/site.ts'
import { createSample, differences } from './sample.ts'
import { breakMethod, type CopySite } from './site.ts'

const timeout = 180_000
const ACCEPTED = { acceptsLoss: true } as const
const NAMED = 'ACLs (see "./file" in the folder "data"), extended attributes (see the folder "data")'

/** What a move refuses and reports when it cannot keep everything. */
export function moveScenarios(t: Test, site: CopySite): void {
  const { n1, n2 } = site

  async function withAcl(t: Test, name: string, withHelpers = [n1, n2]): Promise<Moves> {
    const folder = n1.folder(name)
    await sh(folder, 'setfacl -m u:7:r file; setfattr -n user.note -v 1 .')
    return site.deploy(t, name, folder, withHelpers)
  }

  t.test(
    'a folder and a file at absolute paths keep their ACLs, and inherit none',
    { timeout },
    async (t) => {
      const [tree, file] = [join(site.srv, 'tree'), join(site.srv, 'file')]
      await createSample(tree)
      await sh(site.srv, 'echo old >file; setfacl -dm u:9:rwx "$1"', site.srvOfN2)
      const shape = await shapeOf({ db: [`${tree}:/a`, `${file}:/b`, 'db:/c'] })
      const moves = await Moves.start(t, [n1, n2], await n1.deploy(projectOf('paths', shape)), [n1, n2])
      t.match(await moves.step('m1', n2, 'preparing'), { state: 'checked' })
      // The source's helper still has the replaced file mounted.
      await sh(site.srv, 'echo new >new; setfacl -m u:7:r new; mv new file')
      t.match(
        (await moves.move('m1', n2)).text,
        /Warning: the copy lacks holes in sparse files \(see "\.\/sparse" in the path "[^"]+"\)$/,
      )
      t.same(await differences(tree, join(site.srvOfN2, 'tree')), { holes: ['./sparse'] })
      t.same(await differences(file, join(site.srvOfN2, 'file')), {})
    },
  )

  t.test('a file system without ACLs and attributes needs consent', { timeout }, async (t) => {
    const moves = await withAcl(t, 'plain-disk')
    await site.mountRamfsOnN2(t, n2.dataDir())
    const refused = {
      state: 'failed',
      text: `would lack ${NAMED}: the file system of n2 does not store them`,
    }
    t.match(await moves.step('m1', n2, 'preparing'), refused, 'before the stop')
    t.match(await moves.step('m2', n2, 'copying'), refused, safety('the comparison notices the loss'))
    const warned = { state: 'equal', text: `Warning: the copy lacks ${NAMED}` }
    const report = await moves.step('m3', n2, 'copying', ACCEPTED)
    t.match(report, warned)
    await moves.movers.get(n2)?.stop()
    await moves.store.moves.at('plain-disk').write({ ...report, id: 'none' }, {})
    await until(() => moves.store.moves.values.get('plain-disk')?.id === 'none')
    await moves.movers.get(n2)?.start()
    t.match(await moves.step('m3', n2, 'copying', ACCEPTED), warned, 'also after a restart of the target')
  })

  t.test(
    'a target of an older release needs consent only if the data have ACLs or attributes',
    { timeout },
    async (t) => {
      const moves = await withAcl(t, 'old-target', [n1])
      t.match(await moves.step('m1', n2, 'preparing'), {
        state: 'failed',
        text: `the copy would lack ${NAMED}: n2 has a release before 0.8.0`,
      })
      t.match(await moves.step('m2', n2, 'preparing', ACCEPTED), { state: 'checked' })
      await sh(n1.folder('old-target'), 'setfacl -b file; setfattr -x user.note .')
      t.match(await moves.step('m3', n2, 'preparing'), { state: 'checked' })
    },
  )

  t.test('a source of an older release gets a warning before the stop', { timeout }, async (t) => {
    const moves = await withAcl(t, 'old-source', [n2])
    t.match(await moves.step('m1', n2, 'preparing'), {
      state: 'checked',
      text: /Warning: n1 .* ACLs, extended attributes/,
    })
  })

  t.test('a broken helper loses nothing silently', { timeout }, async (t) => {
    const moves = await withAcl(t, 'broken')
    breakMethod(n2, 'applyMetadata')
    t.match(await moves.step('m1', n2, 'copying'), {
      state: 'failed',
      text: `${NAMED}: n2: the helper is broken`,
    })
    await moves.end('m1', 'failed')
    breakMethod(n1, 'survey')
    t.match(await moves.step('m2', n2, 'preparing'), {
      state: 'failed',
      text: /cannot be examined.*--accept-loss$/,
    })
  })
}
