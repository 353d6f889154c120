/** Checks the rules about source text that Biome cannot express. `npm run lint` runs this file. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { OF_EACH_PROCESS } from '../../test/world/node/state.ts'
import { conventionProblems } from './conventions.ts'
import { deletionProblems } from './deletions.ts'
import { importProblems } from './imports.ts'
import { quotedMessageProblems, quotedTestProblems } from './quotes.ts'
import { seamProblems } from './seam.ts'

function readAll(pattern: string): ReadonlyMap<string, string> {
  const cwd = join(import.meta.dirname, '../..')
  return new Map(globSync(pattern, { cwd }).map((file) => [file, readFileSync(join(cwd, file), 'utf8')]))
}

const sources = readAll('{agent,consensus,discovery,providers,runtime}/**/*.{ts,tsx}')
const pages = readAll('docs/**/*.md')
const problems = [
  ...importProblems(sources),
  ...conventionProblems(sources),
  ...deletionProblems(sources),
  ...seamProblems(sources, OF_EACH_PROCESS),
  ...quotedMessageProblems(pages, sources),
  ...quotedTestProblems(pages, readAll('test/**/*.ts')),
]
process.stdout.write(
  `${[...problems, `Checked ${sources.size} source files and ${pages.size} pages.`].join('\n')}\n`,
)
if (problems.length > 0) process.exitCode = 1
