import { existsSync } from 'node:fs'
import type { Test } from 'tap'
import { deleteReplaced } from '../../../providers/projects/data/account/deletion.ts'
import { inventoryOf } from '../../../providers/projects/data/account/inventory.ts'
import { accountOf } from '../../../providers/projects/data/account/verdicts.ts'
import { removeData } from '../../../providers/projects/data/removal.ts'
import type { PoolHost } from '../../../providers/projects/data/standby/project-pool.ts'
import { NEVER } from '../../providers/projects/data/on-engines/host.ts'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import { safety } from '../../safety.ts'
import type { RealHost } from './hosts.ts'

export function accountScenarios(t: Test, n1: RealHost): void {
  t.test('old data are listed, and deleted only while nobody uses them', async (t) => {
    const [media, oldMedia] = [n1.folder('media'), n1.folder('media.replaced-r')]
    const record = await n1.deploy(
      projectOf('books', await shapeOf({ web: ['db:/a', 'more:/b', `${media}:/c`] })),
    )
    await n1.storage.create({ volume: 'books_db_replaced_r' }, {}, NEVER)
    const places = { 'volume:db': { volume: 'books_db_replaced_r' }, [`path:${media}`]: { path: oldMedia } }
    await n1.marks.write(
      'books',
      'kept-r',
      { id: 'r', at: new Date().toISOString(), places, names: {} },
      NEVER,
    )
    const evidence = { name: 'books', silent: [], lacking: [], inventories: [] }
    const inventories = [await inventoryOf(n1, { name: 'books', record }, [], NEVER)]
    const entries = accountOf({ ...evidence, record, inventories })
    t.same(
      entries.map(({ state, keptBecause }) => [state, keptBecause === null]),
      [...Array(3).fillOddly(['live', false]), ...Array(2).fillOddly(['other', true])],
    )
    const [, db = '', , folder = '', volume = ''] = entries.map(({ id }) => id)
    const host = { ...n1, pools: { list: async () => [] } } as unknown as PoolHost
    const remove = (id: string, mayBeOther = true) =>
      deleteReplaced(host, { keepers: new Map() } as never, { ...evidence, id, mayBeOther }, NEVER)
    await t.rejects(
      remove(folder, false),
      /nothing proves/,
      safety('what a restore has set aside is no copy'),
    )
    await t.rejects(remove(db), /it has the current data/, safety('live data stay'))
    for (const project of ['other', 'books']) {
      const user = await n1.container(project, 'web', [`${oldMedia}/file:/a:ro`])
      await t.rejects(remove(folder), /uses it/, safety(`a container of ${project} keeps them`))
      await n1.engine.ask(`DELETE /containers/${user}`)
    }
    await remove(folder)
    t.same([existsSync(oldMedia), existsSync(`${media}/file`)], [false, true])

    const deletes = [db, volume].map((id) => ({ id, node: 'n1' }))
    await removeData(n1, { ...record, wanted: 'removed-with-data', deletes }, NEVER)
    t.same(await n1.volumes('books_'), ['books_more'], safety('what was not confirmed stays'))
    t.match((await inventoryOf(n1, { name: 'books', record: undefined }, [], NEVER)).places, [
      { place: { path: media } },
      { place: { volume: 'books_more' } },
    ])
  })
}
