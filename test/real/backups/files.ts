/* `projects files` and `projects cp`, asked of a host that has neither the data nor the backups. */

import { readFileSync } from 'node:fs'
import t from 'tap'
import { runInProcess } from '../../agent/cli/run.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { idle, openSite, PATIENT } from './site.ts'

const FILL = `cd /data; mkdir -p docs/deep; echo one >docs/a; echo two >docs/deep/b; ln docs/a docs/hard; ln -s /etc docs/out
echo odd >"docs/$(printf 'caf\\351')"; echo secret >/outside; ln -s /outside secret; chown -R 70:71 docs; chmod 640 docs/a; echo other >/data/other/c
ln -s "$(printf 'caf\\351')" other/odd`

t.setTimeout(1_200_000)
const site = await openSite(t)
const { cli, run, inside, file, sh } = site
const web = (script) =>
  inside('docs', 'web', script.replace(/\b(chown|chmod|ln|stat|ls|printf|mkfifo)\b/g, 'busybox $1'))
const names = async (path, flags = '') =>
  JSON.parse(await run(`projects files docs web:${path} --json${flags}`)).entries.map(({ name }) => name)
const compose = {
  services: { web: idle(['data:/data', 'other:/data/other', './inbox:/inbox']) },
  volumes: { data: {}, other: {} },
}
let backup = ''

t.test('live files are listed and copied in both directions', { timeout: 400_000 }, async (t) => {
  await site.deploy('docs', compose, '--on', 'n1')
  await web(FILL)
  t.match(
    await run('projects files docs web:/data/docs'),
    /^640 +70:71 .* a\n.* deep\/\n.* hard\n.* out@\n/ms,
  )
  t.same(await names('/'), ['data', 'inbox'])
  t.match(await cli(`projects cp docs web:/data ${file('copy')}`), {
    code: 0,
    err: /mounted at "\/data\/other"/,
  })
  t.equal(
    await sh(
      `cd copy/docs; cat a deep/b caf*; readlink out; stat -c '%a %u %h' a; test -f "$(printf 'caf\\351')"`,
    ),
    'one\ntwo\nodd\n/etc\n640 0 2',
  )
  await run(`projects cp docs ${file('new', 'mine')} web:/data/docs/`)
  await run(`projects cp docs ${file('copy/docs/deep')} web:/inbox/made`)
  t.equal(
    await web('cat /data/docs/new /inbox/made/b; stat -c %u:%g /data/docs/new'),
    'minetwo\n70:71',
    'the owner of the folder',
  )
  await sh('$C projects cp docs web:/data/docs/deep - | $C projects cp docs - web:/inbox')
  t.equal(await web('cat /inbox/deep/b; ls -A /inbox'), 'two\ndeep\nmade')
  t.match(await cli(`projects cp docs ${file('new')} web:/www/`), {
    code: 0,
    err: /only as long as this container/,
  })
  await run(`projects cp docs web:/www/new ${file('back')}`)
  t.equal(readFileSync(file('back'), 'utf8'), 'mine')
})

t.test('no link is followed, and a copy that fails changes nothing', { timeout: 400_000 }, async (t) => {
  for (const [line, error] of [
    ['files docs web:/data/docs/out/ssl', /"\/data\/docs\/out" is a link/],
    [`cp docs web:/data/docs/out/hosts ${file('x')}`, /is a link/],
    [`cp docs ${file('new')} web:/data/docs/out/x`, /is a link/],
    [`cp docs ${file('new')} web:/data/secret`, /is a link/],
    [`cp docs web:/data/none/x ${file('x')}`, /no "\/data\/none"/],
    [`cp docs ${file('new')} web:/data/none/`, /is not a folder/],
    [`cp docs ${file('copy')} web:/data/docs/a`, /cannot take a folder/],
    [`cp docs ${file('hidden/other/x', 'x') && file('hidden')}/. web:/data`, /mounted at "\/data\/other"/],
    [
      `cp docs ${file('clash/new', 'x') && file('clash/deep', 'x') && file('clash')}/. web:/data/docs`,
      /is a folder/,
    ],
  ])
    t.match(await cli(`projects ${line}`), { code: 1, err: error }, line)
  await run(`projects cp docs web:/data/secret ${file('link')}`)
  t.equal(await sh('readlink link'), '/outside', safety('a link is copied as a link'))
  await sh('mkdir cut; head -c 300000 /dev/zero >cut/new; tar -cf whole.tar -C cut new')
  const input = readFileSync(file('whole.tar')).subarray(0, 200_000)
  t.match(await runInProcess(['projects', 'cp', 'docs', '-', 'web:/data/docs'], { env: site.env, input }), {
    code: 1,
  })
  t.equal(await web('cat /data/docs/new /outside'), 'minesecret', safety('the old file stays'))
  await until(async () => !(await web('ls -A /data /data/docs')).includes('.constellation'), PATIENT)
})

t.test('a file comes back from a backup by one command', { timeout: 400_000 }, async (t) => {
  const { out } = await site.protect('docs', '--verify-every', 'never')
  backup = /Done: .* backup (\w+) has/.exec(out)?.[1]
  t.equal(
    /links such as "volumes\/other\/odd"/.test(out),
    /^restic 0\.1[0-5]\./.test(await sh('restic version')),
  )
  const atMs = Date.now()
  await web('echo spoilt >/data/docs/a; rm -r /data/docs/deep; echo later >/data/docs/later')
  t.match(await names('/data/docs', ` --backup ${backup}`), ['a', /^caf/, 'deep', 'hard', 'new', 'out'])
  const at = new Date(atMs).toISOString()
  t.match(
    await run(`projects cp docs web:/data/docs/a web:/data/docs/a --at ${at}`),
    `1 file (1 kB) from the backup ${backup} of 20`,
  )
  t.equal(await web("cat /data/docs/a; stat -c '%u %a' /data/docs/a"), 'one\n70 640')
  await run('projects stop docs')
  await run(`projects cp docs web:/data/docs web:/data/docs --backup ${backup}`)
  await run('projects start docs')
  t.equal(
    await web('cat /data/docs/deep/b /data/docs/later'),
    'two\nlater',
    'also while the project is stopped',
  )
  t.match(await cli(`projects cp docs web:/data/docs/later ${file('x')} --backup ${backup}`), {
    code: 1,
    err: /no "\/data\/docs\/later" in the backup/,
  })
  t.match(await cli('projects files docs web:/data --backup 00000000'), {
    code: 1,
    err: /no backup of "docs" has the id/,
  })
  t.match(await cli('projects files docs web:/data --at 1w'), { code: 1, err: /is that old/ })
  await run('projects remove docs --volumes --yes')
  await run(`projects cp docs web:/data/other/c ${file('c')} --at 0s`)
  t.equal(readFileSync(file('c'), 'utf8'), 'other\n', 'also after the project was removed')
})
