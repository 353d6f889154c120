/* Plays scenes with a bug in the product. */

import { spawn } from 'node:child_process'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import t from 'tap'
import type { Bug } from './bug.ts'

const WORLD = join(import.meta.dirname, '..')
const IMPORTS = ['install.ts', '../strict-patterns.ts'].flatMap((file) => ['--import', join(WORLD, file)])

/** Returns what the files of this folder export under that name. `MENDS` are the faults that the product has had. */
export async function bugsIn(list: 'BUGS' | 'MENDS'): Promise<Bug[]> {
  const files = globSync('*.ts', { cwd: import.meta.dirname, exclude: ['*.test.ts'] }).sort()
  const modules = await Promise.all(files.map((file) => import(`./${file}`)))
  return modules.flatMap((module) => module[list] ?? [])
}

/** Adds a test for each bug, which passes if its scene fails with the expected words. */
export function testBugs(bugs: readonly Bug[]): void {
  t.jobs = 2
  for (const bug of bugs) t.test(bug.sentence, async (t) => t.match(await failuresWith(bug), bug.says))
}

/** Plays the scene of a bug in a process of its own, up to the expected failure, and returns the lines of its failures. */
async function failuresWith({ edits, scene: [file, name], says }: Bug): Promise<string> {
  const env = { TAP: '1', TAP_GREP: `/^${RegExp.escape(name)}/`, TEST_EDITS: JSON.stringify(edits) }
  const child = spawn(process.execPath, ['--min-semi-space-size=32', ...IMPORTS, join(WORLD, file)], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const errors = text(child.stderr)
  let failures = ''
  for await (const line of createInterface({ input: child.stdout })) {
    if (!/^ +not ok /.test(line)) continue
    failures += `${line}\n`
    if (says.test(failures)) child.kill('SIGKILL')
  }
  return failures + (await errors)
}
