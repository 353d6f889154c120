// @long: it compiles the whole program three times.
import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ROOT } from '../../docs/pages.ts'
import { writeExample } from './example.ts'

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

/** Copies the source, lets `change` edit the copy and its list of features, and answers the help of the result. */
function helpAfter(t: Test, change: (root: string, list: string) => string): string {
  const root = t.testdir()
  for (const name of COPIED) cpSync(join(ROOT, name), join(root, name), { recursive: true })
  // The benchmarks import the tests.
  rmSync(join(root, 'scripts/bench'), { recursive: true })
  // The page of limits is generated from constants of the features.
  for (const file of ['docs.ts', 'reference/limit-values.ts']) rmSync(join(root, 'scripts', file))
  symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'))
  const list = join(root, 'agent/features/all.ts')
  writeFileSync(list, change(root, readFileSync(list, 'utf8')))
  const run = (...args: string[]) => spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' })
  const { status, stdout } = run('node_modules/typescript/bin/tsc', '-p', '.')
  t.strictSame({ status, stdout }, { status: 0, stdout: '' }, 'it compiles')
  return run('agent/main.ts', '--help').stdout
}

for (const [name, kept] of [
  ['reboot', 'notify'],
  ['notify', 'reboot'],
]) {
  t.test(`without its folder and its entry, ${name} is gone`, async (t) => {
    const help = helpAfter(t, (root, list) => {
      for (const folder of ['agent/features', 'providers'])
        rmSync(join(root, folder, name), { recursive: true, force: true })
      return list.replace(new RegExp(`^import .*/${name}/.*\\n|\\b${name.toUpperCase()},`, 'gm'), '')
    })
    t.notMatch(help, `\n  ${name} `)
    t.match(help, `\n  ${kept} `)
  })
}

t.test('the feature of CONTRIBUTING.md compiles', async (t) => {
  const help = helpAfter(t, (root, list) => {
    writeExample(root)
    return `import { PULSE } from './pulse/feature.ts'\n${list.replace('= [', '= [PULSE,')}`
  })
  t.match(help, '\n  pulse ')
})
