// @long
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LACKS_GIT } from '../../../../real/files/git-server.ts'
import { safety } from '../../../../safety.ts'
import { originOf, sceneOf, setEnv } from './scene.ts'

const skip = LACKS_GIT
const refused = (message: RegExp) => ({ code: 'SRC_REFUSED', message })

t.test('the tree is what was committed, whatever attributes and settings say', { skip }, async (t) => {
  const { site, fetch, overHttp, top } = sceneOf(t)
  const large = randomBytes(300_000)
  site.commit({
    'index.html': 'a\n$Id$\n',
    empty: '',
    'bin/run': { executable: '#!/bin/sh\n' },
    'bin/home': { link: '../index.html' },
    'é "x"\n\t.txt': 'odd',
    large,
  })
  const attributes = 'index.html eol=crlf ident\nempty export-ignore\n'
  const commit = site.commit({ '.gitattributes': attributes, 'index.html': 'b\n$Id$\n' })
  const url = (await overHttp()).url('site')
  writeFileSync(join(top, '.gitconfig'), `[url "${url}-other"]\ninsteadOf = ${url}\n`)
  setEnv(t, { HOME: top, GIT_CONFIG_GLOBAL: join(top, '.gitconfig'), GIT_TRACE: join(top, 'trace') })

  const fetched = await fetch(originOf(url))
  t.has(fetched, { commit, stamp: commit })
  t.strictSame(fetched?.files, {
    '.gitattributes': attributes,
    'index.html': 'b\n$Id$\n',
    empty: '',
    'bin/run': 'x:#!/bin/sh\n',
    'bin/home': '-> ../index.html',
    'é "x"\n\t.txt': 'odd',
    large: large.toString('latin1'),
  })
  t.notOk(existsSync(join(top, 'trace')), "git does not get the agent's environment")
  t.strictSame(Object.keys((await fetch(originOf(url, { ref: commit })))?.files ?? {}).length, 7)
})

t.test('an unchanged ref downloads nothing, and a changed one only what differs', { skip }, async (t) => {
  const { site, fetch, overHttp } = sceneOf(t)
  const stamp = site.commit({ large: randomBytes(1_000_000), a: '1', b: '1', gone: '1' })
  const server = await overHttp()
  const origin = originOf(server.url('site'))
  await fetch(origin)
  server.sentBytes = 0
  t.equal(await fetch(origin, { stamp }), null)
  t.ok(server.sentBytes < 1000, `${server.sentBytes} bytes`)

  site.commit({ a: '2' })
  const commit = site.commit({ b: { executable: '1' }, gone: null })
  const changed = await fetch(origin, { stamp })
  t.has(changed, { commit, read: 1, files: { a: '2', b: 'x:1' } })
  t.equal(changed?.files.gone, undefined)
  t.ok(server.sentBytes < 10_000, `${server.sentBytes} bytes`)

  const forced = site.commit({ a: '3' }, '--amend')
  t.has(await fetch(origin, { stamp: commit }), { commit: forced, files: { a: '3' } }, 'after a forced push')
  site.git('reset', '--hard', stamp)
  t.has(
    await fetch(origin, { stamp: forced }),
    { commit: stamp, files: { a: '1', gone: '1' } },
    'and one back',
  )
})

t.test('a ref is a branch, a tag or a commit', { skip }, async (t) => {
  const { site, fetch, overHttp } = sceneOf(t)
  const server = await overHttp()
  const at = (ref: string | null, stamp: string | null = null) =>
    fetch(originOf(server.url('site'), { ref }), { stamp })
  await t.rejects(at(null), refused(/repository is empty/))
  const [first, second] = [site.commit({ a: '1' }), site.commit({ a: '2' })]
  const third = site.commit({ a: '3' })
  site.git('tag', '--annotate', '--message=One', 'v1', first)
  site.git('tag', 'light', first)
  site.git('branch', 'old/main', first)
  site.git('tag', 'both', first)
  site.git('branch', 'both', third)
  site.git('tag', 'tree', 'HEAD^{tree}')

  const commits = {
    v1: first,
    light: first,
    main: third,
    'refs/tags/both': first,
    [second.toUpperCase()]: second,
  }
  for (const [ref, commit] of Object.entries(commits)) {
    t.has(await at(ref), { commit }, ref)
    t.equal(await at(ref, commit), null, `${ref} is unchanged`)
  }
  site.git('symbolic-ref', 'HEAD', 'refs/heads/old/main')
  t.has(await at(null, third), { commit: first }, 'the default branch has changed')
  await t.rejects(at('both'), refused(/both a branch and a tag.*refs\/heads\/both/))
  await t.rejects(at('mian'), refused(/no branch or tag "mian"/))
  await t.rejects(at(second.slice(0, 7)), refused(/all of its digits/))
  await t.rejects(at('1'.repeat(40)), refused(/no such commit/))
  await t.rejects(at('tree'), refused(/is no commit/))
  await t.rejects(fetch(originOf(server.url('other'))), refused(/no such repository/))
})

t.test('a repository with SHA-256 works', { skip }, async (t) => {
  const { site, fetch, overHttp } = sceneOf(t, '--object-format=sha256')
  const commit = site.commit({ a: '1' })
  t.has(await fetch(originOf((await overHttp()).url('site'))), { commit, files: { a: '1' } })
})

t.test('what cannot be copied truly is refused by name, but only within the path', { skip }, async (t) => {
  const { site, fetch, overHttp } = sceneOf(t)
  mkdirSync(join(site.folder, 'latin'))
  writeFileSync(Buffer.from(join(site.folder, 'latin/caf\xe9'), 'latin1'), '')
  const commit = site.commit({
    'web [1]/public/index.html': 'fine',
    'lfs/film.mp4': `version https://git-lfs.github.com/spec/v1\noid sha256:${'a'.repeat(64)}\nsize 12345\n`,
    'out/up': { link: '../lfs' },
  })
  site.git('update-index', '--add', '--cacheinfo', `160000,${commit},themes/dark`)
  site.git('commit', '--message=Submodule')
  const url = (await overHttp()).url('site')
  const below = (path: string) => fetch(originOf(url, { path }))

  t.strictSame((await below('./web [1]/public/'))?.files, { 'index.html': 'fine' })
  await t.rejects(below('themes'), refused(/^"dark" is a submodule/))
  await t.rejects(below('themes/dark'), refused(/^"themes\/dark" is a submodule/))
  for (const time of ['first', 'second'])
    await t.rejects(below('lfs'), refused(/^"film.mp4" is kept in Git LFS/), `the ${time} time`)
  await t.rejects(below('latin'), refused(/^"caf\ufffd" has a name that is not UTF-8/))
  await t.rejects(below('out'), refused(/^"up" is a link .* leads out/), safety('no link leaves the path'))
  await t.rejects(below('web*'), refused(/^"web\*" is not in the commit/))
  await t.rejects(below('lfs/film.mp4'), refused(/takes a folder/))
})

t.test('names that git itself would not commit are refused', { skip }, async (t) => {
  const { site, fetch, overHttp, top } = sceneOf(t)
  site.commit({ config: '1' })
  const url = (await overHttp()).url('site')
  const inner = Buffer.from(site.git('rev-parse', 'HEAD^{tree}'), 'hex')
  for (const [name, why] of [
    ['..', /leads out/],
    ['.Git', /does not check out/],
  ] as const) {
    writeFileSync(join(top, 'tree'), Buffer.concat([Buffer.from(`40000 ${name}\0`), inner]))
    const tree = site.git('hash-object', '-w', '--literally', '-t', 'tree', join(top, 'tree'))
    site.git('update-ref', 'HEAD', site.git('commit-tree', '-m', 'Odd', tree))
    await t.rejects(fetch(originOf(url)), refused(why), safety(`no file lies below ${name}`))
  }
})
