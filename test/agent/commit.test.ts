import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { build } from 'esbuild'
import t from 'tap'
import { commit } from '../../agent/commit.ts'
import { bundleOptions } from '../../scripts/build.ts'
import { ROOT, source } from '../../scripts/package/files.ts'

const skip = spawnSync('git', ['--version']).status !== 0 && 'git is not installed'

t.test('the sources know their commit in a clone and in an archive, and guess none', { skip }, async (t) => {
  const sources = { '.gitattributes': source('.gitattributes'), agent: { 'commit.ts': unsubstituted() } }
  const cwd = t.testdir({ ...sources, copy: structuredClone(sources), archive: {} })
  const { PATH } = process.env
  const sh = (line: string) => execFileSync('sh', ['-ec', line], { cwd, env: { PATH }, encoding: 'utf8' })
  const commitIn = async (folder: string) => (await import(join(cwd, folder, 'agent/commit.ts'))).commit()
  sh('git init -q')
  t.equal(await commitIn('.'), null, 'no commit yet')
  const git = 'git -c user.name=test -c user.email=test@example.com'
  const head = sh(`git add -A; ${git} commit -qm a; ${git} tag -am a v1; git rev-parse HEAD`).slice(0, 8)
  t.equal(await commitIn('.'), head)
  t.equal(await commitIn('copy'), null, 'a copy inside another repository')
  sh('git archive HEAD | tar -xC archive; echo >> .gitattributes')
  t.equal(await commitIn('archive'), head)
  t.equal(await commitIn('.'), `${head}-dirty`)
  t.teardown(() => Object.assign(process.env, { PATH }))
  process.env.PATH = cwd
  t.equal(await commitIn('.'), null, 'without the program git')
})

t.test('a bundle carries the commit and needs nothing to tell it', async (t) => {
  const { outputFiles } = await build({ ...bundleOptions(join(ROOT, 'agent/commit.ts'), []), write: false })
  t.equal(runInNewContext(`${outputFiles[0]?.text}; module.exports.commit()`, { module: {} }), commit())
})

/** These sources may come from an archive themselves. */
function unsubstituted(): string {
  return source('agent/commit.ts').replace(/[0-9a-f]{40}/, () => '$Format:%H$')
}
