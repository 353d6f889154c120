import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

const ROOT = join(import.meta.dirname, '../..')
const read = (name: string) => JSON.parse(readFileSync(join(ROOT, name), 'utf8'))

// protobufjs 7 and ssh2 have such a program, so package.json replaces them: docs/internals/adr/0013-dockerode.md.
t.test('only packages that need it run a program when they are installed', async (t) => {
  const packages = read('package-lock.json').packages as Record<string, { hasInstallScript?: boolean }>
  const withScript = Object.entries(packages).filter(([, { hasInstallScript }]) => hasInstallScript === true)
  t.same(
    withScript.map(([path]) => path.replace(/^.*node_modules\//, '')).sort(),
    Object.keys(read('package.json').allowScripts).sort(),
  )
})

// docs/internals/adr/0003-node-26-from-npm.md says why.
t.test('every library is a development dependency, so that npm can install a git URL', async (t) => {
  t.equal(read('package.json').dependencies, undefined, 'add libraries with `npm install -D -E`')
})
