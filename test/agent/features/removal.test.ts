// @long: it compiles the whole program.
import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ROOT } from '../../docs/pages.ts'
import { writeExample } from './example.ts'

const FEATURE_FOLDERS = ['agent/features', 'providers']
const LIST = 'agent/features/all.ts'
const COPIED = [
  'agent',
  'consensus',
  'discovery',
  'providers',
  'runtime',
  'scripts',
  'package.json',
  'tsconfig.json',
]

// All tests use one copy of the source, so that the incremental compiler checks most files only once.
const root = t.testdir()
for (const name of COPIED) cpSync(join(ROOT, name), join(root, name), { recursive: true })
// The benchmarks and the linter import the tests.
for (const path of ['scripts/bench', 'scripts/lint/main.ts']) rmSync(join(root, path), { recursive: true })
// The page of limits is generated from constants of the features.
for (const file of ['docs.ts', 'reference/limit-values.ts']) rmSync(join(root, 'scripts', file))
symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'))

/** Restores the features in the copy, lets `change` edit the copy and its list of features, and returns the help of the result. */
function helpAfter(t: Test, change: (list: string) => string): string {
  for (const folder of FEATURE_FOLDERS)
    cpSync(join(ROOT, folder), join(root, folder), { recursive: true, force: false })
  writeFileSync(join(root, LIST), change(readFileSync(join(ROOT, LIST), 'utf8')))
  const run = (...args: string[]) => spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' })
  const { status, stdout } = run(
    'node_modules/typescript/bin/tsc',
    '-p',
    '.',
    '--tsBuildInfoFile',
    'types.tsbuildinfo',
    '--singleThreaded',
  )
  t.strictSame({ status, stdout }, { status: 0, stdout: '' }, 'it compiles')
  return run('agent/main.ts', 'help', '--all').stdout
}

for (const [name, kept] of [
  ['reboot', 'notify'],
  ['notify', 'reboot'],
]) {
  t.test(`without its folder and its entry, ${name} is gone`, async (t) => {
    const help = helpAfter(t, (list) => {
      for (const folder of FEATURE_FOLDERS) rmSync(join(root, folder, name), { recursive: true, force: true })
      return list.replace(new RegExp(`^import .*/${name}/.*\\n|\\b${name.toUpperCase()},`, 'gm'), '')
    })
    t.notMatch(help, `\n  ${name} `)
    t.match(help, `\n  ${kept} `)
  })
}

t.test('the feature of CONTRIBUTING.md compiles', async (t) => {
  const help = helpAfter(t, (list) => {
    writeExample(root)
    return `import { PULSE } from './pulse/feature.ts'\n${list.replace('= [', '= [PULSE,')}`
  })
  t.match(help, '\n  pulse ')
})
