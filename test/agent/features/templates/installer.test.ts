import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Installer, type InstallOptions } from '../../../../agent/features/templates/output/installer.ts'
import { bindFile, lacksMounts } from '../../../bind-file.ts'
import { safety } from '../../../safety.ts'
import { mountSmallDisk } from '../../../small-disk.ts'
import { inProcess } from '../../cli/run.ts'

const { signal } = new AbortController()
const isRoot = process.getuid?.() === 0

/** The command notes what the file holds, and fails if that has the word "bad". */
function setUp(t: Test, options: (folder: string) => Partial<InstallOptions> = () => ({})) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'template-'))
  const { out = join(folder, 'out'), ...given } = options(folder)
  const command = ['sh', '-c', 'cat "$0" >> "$1"; ! grep -q bad "$0"', out, join(folder, 'runs')]
  const all = {
    out,
    mode: null,
    check: [],
    includedBy: null,
    command,
    env: { PATH: process.env.PATH },
    timeoutMs: 20_000,
    ...given,
  }
  const installer = new Installer(all)
  t.teardown(() => {
    installer.close()
    fs.rmSync(folder, { recursive: true })
  })
  const read = (name: string) =>
    fs.existsSync(join(folder, name)) ? fs.readFileSync(join(folder, name), 'utf8') : null
  const install = (text: string, hasSecret = false) => installer.install({ text, hasSecret }, signal)
  return { folder, out, all, read, install, mode: () => fs.statSync(out).mode & 0o777 }
}

t.test('it writes only what differs, keeps mode and owner, and leaves only its lock behind', async (t) => {
  const { folder, out, install, read, mode } = setUp(t)
  t.equal(await install('a'), 'written')
  t.equal(mode(), 0o644)
  t.equal(await install('a'), 'unchanged')
  fs.chmodSync(out, 0o640)
  if (isRoot) fs.chownSync(out, 12, 34)
  await install('b')
  t.strictSame([read('out'), read('runs'), mode()], ['b', 'ab', 0o640])
  if (isRoot) t.match(fs.statSync(out), { uid: 12, gid: 34 })
  await install('c', true)
  t.equal(mode(), 0o600, safety('a secret is not for others'))
  t.strictSame(fs.readdirSync(folder).sort(), ['.out.lock', 'out', 'runs'])
  const chosen = setUp(t, () => ({ mode: 0o640 }))
  await chosen.install('c', true)
  t.equal(chosen.mode(), 0o640)
})

t.test('the check sees the new text while the old file is in place', async (t) => {
  const check = (folder: string) => [
    'sh',
    '-c',
    'cat "$0" "$1/out" > "$1/seen"; ! grep -q bad "$0"',
    '{}',
    folder,
  ]
  const { out, install, read } = setUp(t, (folder) => ({ check: check(folder) }))
  fs.writeFileSync(out, 'old')
  await t.rejects(install('bad'), /the check ended with exit code 1, so ".*" stays as it was/)
  t.strictSame(
    [read('seen'), read('out'), read('runs')],
    ['badold', 'old', null],
    safety('the old file stays'),
  )
  const slow = setUp(t, () => ({ check: ['sh', '-c', 'sleep 600', '{}'], timeoutMs: 100 }))
  await t.rejects(slow.install('a'), /the check did not end within 0.1 s/)
})

t.test('the check of a fragment gets the main file with the candidate in its place', async (t) => {
  const { folder, install, read } = setUp(t, (folder) => ({
    ...{ out: join(folder, 'd/m.conf'), includedBy: join(folder, 'main') },
    check: ['cp', '{}', join(folder, 'seen')],
  }))
  fs.mkdirSync(join(folder, 'd'))
  for (const name of ['a.conf', 'z.conf', '.hidden.conf']) fs.writeFileSync(join(folder, 'd', name), '')
  fs.writeFileSync(join(folder, 'main'), '# include d/*.conf;\ninclude other;\n')
  await t.rejects(install('a'), /has no include or import that matches/)
  fs.appendFileSync(join(folder, 'main'), 'http { include "d/*.conf"; }\r\n\timport d/m.conf\r\n')
  for (const text of ['first', 'second']) {
    await install(text)
    t.equal(
      read('seen')?.replaceAll(`${folder}/`, ''),
      '# include d/*.conf;\ninclude other;\nhttp { include "d/a.conf"; include "d/.m.conf.candidate"; include "d/z.conf"; }\r\n\timport "d/.m.conf.candidate"\r\n',
    )
  }
  t.strictSame(fs.readdirSync(folder).sort(), ['d', 'main', 'runs', 'seen'])
})

t.test('when the command fails the old file comes back, and the command runs with that', async (t) => {
  const { install, read } = setUp(t)
  await t.rejects(install('bad1 '), /so the new ".*" is removed again/)
  t.equal(read('out'), null)
  await install('good ')
  await t.rejects(install('bad2 '), /so the old ".*" is back; with that it succeeded/)
  t.strictSame(
    [read('out'), read('runs')],
    ['good ', 'bad1 good bad2 good '],
    safety('the last good file is kept'),
  )
  t.equal(await install('good '), 'unchanged')
})

t.test('after a crash the reload is made up for, and the way back is to the last good file', async (t) => {
  const { folder, out, install, read } = setUp(t)
  const crash = (text: string): void => {
    fs.writeFileSync(out, text)
    fs.writeFileSync(join(folder, '.out.previous'), 'good ')
    fs.writeFileSync(join(folder, '.out.pending'), '')
  }
  crash('new ')
  t.equal(await install('new '), 'reloaded')
  crash('untried ')
  await t.rejects(install('bad '))
  t.strictSame([read('out'), read('runs')], ['good ', 'new bad good '])
})

t.test('a link stays a link, and what is no file is refused', async (t) => {
  const { folder, out, install, read } = setUp(t)
  fs.symlinkSync('real', out)
  await install('a')
  await install('b')
  t.strictSame([fs.readlinkSync(out), read('real')], ['real', 'b'])
  if (isRoot) {
    fs.lchownSync(out, 12, 12)
    await t.rejects(install('c'), /it is a link of the user 12/, safety('root follows no link of a user'))
  }
  await t.rejects(setUp(t, (out) => ({ out })).install('a'), /it is no regular file/)
  await t.rejects(setUp(t, () => ({ out: join(folder, 'no/out') })).install('a'), /its folder does not exist/)
})

t.test('a second writer is refused', async (t) => {
  const { all, install } = setUp(t)
  await install('a')
  await t.rejects(new Installer(all).claim(), { code: 'CLI_BUSY' })
})

const disk = mountSmallDisk(1)
t.test('on a full disk the old file stays', { skip: typeof disk === 'string' && disk }, async (t) => {
  if (typeof disk === 'string') return
  t.teardown(() => disk.remove())
  const { out, install } = setUp(t, () => ({ out: join(disk.path, 'out') }))
  await install('old')
  disk.fill()
  await t.rejects(install('new'), /the disk is full/)
  t.equal(fs.readFileSync(out, 'utf8'), 'old', safety('the old file stays'))
  disk.free()
  t.equal(await install('new'), 'written')
})

t.test('options that cannot work are refused before anything is read', async (t) => {
  for (const [args, expected] of [
    [[], /name a template/],
    [['t'], /--out, or print/],
    [['t', '--out', 'o', '--check', 'nginx -t'], /It needs \{\}/],
    [['t', '--out', 'o', '--check', 'a {} && b'], /No shell reads it/],
    [['t', '--out', 'o', '--check', 'a {} > b'], /No shell reads it/],
    [['t', '--out', 'o', '--included-by', 'm'], /needs a check/],
    [['t', '--out', 'o', '--mode', '999'], /three octal digits/],
    [['t', '--out', 'o', '--min-wait', '2s', '--max-wait', '1s'], /shorter than/],
    [['--example', 'nginx', '--out', 'o'], /only prints/],
  ] as const)
    t.match(await inProcess('template', ...args), { code: 64, err: expected })
})

t.test('a bound file gets the new text, and the old one back', { skip: lacksMounts }, async (t) => {
  const { out, install } = setUp(t)
  await install('a')
  const seen = await bindFile(t, out)
  await install('b')
  t.equal(seen(), 'b')
  await t.rejects(install('bad'), /the old .* is back/)
  t.equal(seen(), 'b')
})
