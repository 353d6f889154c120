/** Runs the test files named in TEST_FILES, one a line, in this process. A comment in the TAP tells where each begins. */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { BEGIN } from './report.ts'
import './strict-patterns.ts'

// A test of the last file may be in another folder while the next one is loaded.
const root = process.cwd()

for (const file of (process.env.TEST_FILES ?? '').split('\n')) {
  t.comment(`${BEGIN}${file}`)
  await import(pathToFileURL(resolve(root, file)).href)
}
