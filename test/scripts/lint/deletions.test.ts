import t from 'tap'
import { deletionProblems } from '../../../scripts/lint/deletions.ts'

const problemsOf = (file: string, text: string) => [...deletionProblems(new Map([[file, text]]))]

t.test('only the listed files delete data without the trash', async (t) => {
  for (const call of ['storage.deleteVolume(name)', 'host.pools.delete(name)', 'await deleteScratch(host)']) {
    for (const file of ['providers/projects/data/new.ts', 'agent/features/projects/new.ts'])
      t.match(problemsOf(file, call), [/deletes data at once/], call)
    t.same(problemsOf('providers/projects/data/trash/places.ts', call), [])
  }
  t.same(
    problemsOf('providers/projects/data/new.ts', 'await trashPlace(host); await pool.delete(signal)'),
    [],
  )
})
