import t from 'tap'
import { dumpOf, withCurrentRecipe } from '../../../../providers/projects/runner/dumps/recipes.ts'

t.test('a dump is a recipe, or a command with its load command', async (t) => {
  t.same(dumpOf('db', 'mysql', undefined), dumpOf('db', 'mariadb', undefined))
  t.same(dumpOf('db', 'sqlite://d/./a', undefined).files, ['/d/a', '/d/a-wal', '/d/a-shm', '/d/a-journal'])
  t.match(dumpOf('db', 'sqlite3 a .dump', 'sqlite3 a'), { recipe: 'command', files: [] })
  for (const spec of ['sqlite', 'sqlite:a.db', 'sqlite:/data/'])
    t.throws(() => dumpOf('db', spec, undefined), /absolute path/)
  t.throws(() => dumpOf('db', 'postgresql', undefined), /must be postgres.*--load db=/)
  t.throws(() => dumpOf('db', ' ', 'cat'), /must be postgres/)
  t.throws(() => dumpOf('db', 'postgres', 'psql'), /remove --load/)
})

t.test('a stored recipe gets the scripts of this release, and a command stays', async (t) => {
  for (const spec of ['postgres', 'mysql', 'sqlite:/d/a']) {
    const dump = dumpOf('db', spec, undefined)
    t.same(withCurrentRecipe({ ...dump, command: 'old', load: 'old' }), dump)
  }
  t.match(withCurrentRecipe(dumpOf('db', 'out', 'in')), { command: 'out', load: 'in' })
})
