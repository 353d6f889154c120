// @long
import { globSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { parseSequence } from '../../../data-model/sequence.ts'
import { testSequences } from './play.ts'

const FOLDER = join(import.meta.dirname, '../../../data-model/sequences')

// The sequences in `logins` have their operations on hosts in common, and one needs a project of another.
const byTest = Map.groupBy(globSync('**/*.txt', { cwd: FOLDER }).sort(), (file) =>
  dirname(file) === 'logins' ? 'logins' : file.replace('.txt', ''),
)
for (const [name, files] of byTest) {
  const sequences = files.map((file) => ({
    name: basename(file, '.txt'),
    steps: parseSequence(readFileSync(join(FOLDER, file), 'utf8')),
  }))
  testSequences(name, sequences, name.startsWith('two-hosts') ? 2 : 3)
}
