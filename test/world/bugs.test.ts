// @long
import { execFile } from 'node:child_process'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Bug } from './bugs/bug.ts'

const folder = import.meta.dirname
t.jobs = 2

/** Plays the scene of a bug in a process of its own, and answers the lines of its failures. */
function failures({ edits, scene: [file, name] }: Bug): Promise<string> {
  const args = [
    '--import',
    join(folder, 'install.ts'),
    '--import',
    join(folder, '../strict-patterns.ts'),
    join(folder, file),
  ]
  const env = {
    ...process.env,
    TAP: '1',
    TAP_GREP: `/^${RegExp.escape(name)}/`,
    TEST_EDITS: JSON.stringify(edits),
  }
  return new Promise((resolve) =>
    execFile(process.execPath, args, { env, maxBuffer: 1 << 26 }, (_, out, err) =>
      resolve(`${out.match(/^ +not ok .*/gm)?.join('\n') ?? ''}${err}`),
    ),
  )
}

for (const file of globSync('bugs/*.ts', { cwd: folder }).sort()) {
  const { BUGS = [] }: { BUGS?: readonly Bug[] } = await import(`./${file}`)
  for (const bug of BUGS) t.test(bug.sentence, async (t) => t.match(await failures(bug), bug.says))
}
