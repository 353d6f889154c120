/** Runs the test files named in TEST_FILES, one a line, in this process. A comment in the TAP tells where each begins. */
import { subscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { flushCompileCache } from 'node:module'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { BEGIN, STARTED_PROCESS } from './report.ts'
import './strict-patterns.ts'

const root = process.cwd()
// After `teardown`, tap ends the root test whenever it is idle, which it is between two files. `after` lacks only that.
t.teardown = t.after

/** The running file, until it has started a process. */
let withoutProcess: string | null = null
// Node publishes `spawn`, `exec`, `execFile` and `fork` here, but not their synchronous forms.
subscribe('child_process', () => {
  if (withoutProcess !== null) process.stdout.write(`${STARTED_PROCESS}${withoutProcess}\n`)
  withoutProcess = null
})

for (const file of (process.env.TEST_FILES ?? '').split('\n')) {
  withoutProcess = file
  t.comment(`${BEGIN}${file}`)
  await import(pathToFileURL(resolve(root, file)).href)
  // A test may change the folder or the environment for a while. The next file would load under that, and skip what needs PATH.
  while (!t.idle) await once(t, 'idle')
  // Node would write the cache only at exit. In a new checkout, all other processes would strip the same types until then.
  flushCompileCache()
}
t.end()
