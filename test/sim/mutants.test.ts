import { access } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { mutate, mutatedFiles, StaleMutantError } from './mutant-runs.ts'
import { mutants, quickMutants } from './mutants/all.ts'

const ROOT = join(import.meta.dirname, '../..')

t.test('no mutant is stale, and what must find it exists', async (t) => {
  for (const mutant of mutants) {
    const { name, edits, foundBy } = mutant
    await t.resolves(mutatedFiles(mutant), name)
    for (const { from, to } of edits) t.not(from, to)
    if ('test' in foundBy) await t.resolves(access(join(ROOT, foundBy.test)), foundBy.test)
  }
  t.equal(new Set(mutants.map(({ name }) => name)).size, mutants.length, 'names are unique')
})

t.test('the known failures that must be among the quick ones are', async (t) => {
  const covered = new Set(quickMutants.map(({ catalogue }) => catalogue))
  for (const entry of ['B1', 'B2', 'B3', 'B4', 'B5', 'B7', 'B8', 'B9', 'B14', 'B19', 'B20', 'B28'])
    t.ok(covered.has(entry), entry)
})

t.test('a mutant whose fragment has changed is stale', async (t) => {
  const edit = { file: 'x.ts', from: 'old', to: 'new' }
  t.equal(mutate('m', edit, 'one old line'), 'one new line')
  t.throws(() => mutate('m', edit, 'a line'), StaleMutantError)
  t.throws(() => mutate('m', edit, 'old and old'), StaleMutantError)
})
