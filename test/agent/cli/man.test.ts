// @long: run by `npm run test:long`

import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { inProcess } from './run.ts'

const skip = spawnSync('man', ['--version']).status === 0 ? false : 'needs man (Debian: man-db)'

function man(files: readonly string[]): { readonly stdout: string; readonly stderr: string } {
  const env = { PATH: process.env.PATH, LC_ALL: 'C.UTF-8', MANWIDTH: '80' }
  return spawnSync('man', ['--warnings=w', '-l', ...files], { env, encoding: 'utf8' })
}

t.test('man shows a page for each command, without warnings', { skip }, async (t) => {
  const folder = join(t.testdir(), 'man1')
  t.equal((await inProcess('man', folder)).code, 0)
  const [, list = ''] = (await inProcess('help', '--all')).out.split('Get started:')
  const pages = [...list.matchAll(/^ {2}([a-z-]+) /gm)].map(([, name]) => `constellation-${name}.1`)
  t.strictSame(readdirSync(folder).toSorted(), [...pages, 'constellation.1'].toSorted())
  t.equal(man(readdirSync(folder).map((name) => join(folder, name))).stderr, '')

  for (const path of [['lock'], ['kv', 'put']]) {
    const shown = man([join(folder, `constellation-${path[0]}.1`)]).stdout.replace(/\s+/g, '')
    const lines = (await inProcess('help', ...path, '--all')).out.replace(/^\w+:/gm, '').split('\n')
    const lost = lines.filter((line) => !shown.includes(line.replace(/\s+/g, '')))
    t.strictSame(lost, [], `the page has the whole help of ${path.join(' ')}`)
  }
})

t.test('a folder that cannot be written is named', async (t) => {
  const file = join(t.testdir({ file: '' }), 'file')
  t.match(await inProcess('man', file), { code: 1, err: `cannot write the pages into ${file}: ` })
})
