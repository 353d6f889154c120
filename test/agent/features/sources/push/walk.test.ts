import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  chmodSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import t from 'tap'
import { contentOf } from '../../../../../agent/features/sources/push/content.ts'
import { excluding } from '../../../../../agent/features/sources/push/exclude.ts'
import { type FileToPush, topOf, walk } from '../../../../../agent/features/sources/push/walk.ts'
import { safety } from '../../../../safety.ts'
import { folderWith } from './folder.ts'

const found = (top: string, ...patterns: string[]) => walk(top, excluding(patterns), () => {})
const read = (top: string, file: FileToPush) => contentOf(top, file, Buffer.alloc)

void t.test('it finds files, links and empty folders, and leaves out .git', async (t) => {
  const top = folderWith(t, {
    'a/run': 'abc',
    'a/.git': 'x',
    '.git/config': 'x',
    'b/c/': '',
    '.env': '',
    '\ufffd': 'de',
  })
  chmodSync(`${top}/a/run`, 0o744)
  symlinkSync('../b', `${top}/a/up`)
  symlinkSync('nowhere', `${top}/dangling`)
  const { files, others, bytes } = found(top)
  t.match(files, [
    { path: '.env' },
    { path: 'a/run', size: 3, isExecutable: true },
    { path: '\ufffd', isExecutable: false },
  ])
  t.strictSame(others, [
    { kind: 'link', path: 'a/up', target: '../b' },
    { kind: 'folder', path: 'b/c' },
    { kind: 'link', path: 'dangling', target: 'nowhere' },
  ])
  t.equal(bytes, 5)
  t.equal(topOf(`${top}/a/up`), topOf(`${top}/b`), 'the folder itself may be a link')
  t.throws(() => topOf(`${top}/.env`), /\.env" is no folder/)
  t.throws(() => topOf(`${top}/dangling`), /dangling" cannot be read: no such file/)
})

void t.test('what cannot be pushed is refused by name, unless it is excluded', async (t) => {
  const notUtf8 = (text: string) => Buffer.concat([Buffer.from(text), Buffer.of(0xe4)])
  const cases: Record<string, (path: string) => unknown> = {
    'is a link to "../../x", which leads out': (path) => symlinkSync('../../x', path),
    'is a link to "/x", which leads out': (path) => symlinkSync('/x', path),
    'is a link to a name that is not UTF-8': (path) => symlinkSync(notUtf8('x'), path),
    'is a named pipe': (path) => execFileSync('mkfifo', [path]),
    'has a name that is not UTF-8': (path) => writeFileSync(notUtf8(path), ''),
    'is a socket': (path) => once(createServer().listen(path).unref(), 'listening'),
  }
  for (const [words, make] of Object.entries(cases)) {
    const top = folderWith(t, { 'a/good': '' })
    await make(`${top}/a/odd`)
    t.throws(
      () => found(top),
      new RegExp(`^"a/odd\ufffd?" ${RegExp.escape(words)}.*--exclude$`),
      safety(words),
    )
    t.match(found(top, 'odd*'), { files: [{ path: 'a/good' }], others: [] })
  }
})

void t.test('what its user may not read is refused by name', async (t) => {
  const top = folderWith(t, { 'closed/a': '', secret: '' })
  chmodSync(top, 0o755)
  for (const path of ['closed', 'secret']) chmodSync(`${top}/${path}`, 0)
  const isRoot = process.geteuid?.() === 0
  if (isRoot) process.seteuid?.(65_534)
  try {
    t.throws(() => found(top), /^"closed" cannot be read: permission denied/)
    const [file] = found(top, 'closed').files
    t.throws(() => file && [...read(top, file)], /^"secret" cannot be read: permission denied/)
  } finally {
    if (isRoot) process.seteuid?.(0)
    chmodSync(`${top}/closed`, 0o755)
  }
})

void t.test('a file that changes while it is read never gives its last chunk', async (t) => {
  const content = Buffer.alloc(600_000, 'a')
  const changes: Record<string, (path: string) => void> = {
    grows: (path) => appendFileSync(path, 'b'),
    shrinks: (path) => truncateSync(path, 300_000),
    'is overwritten': (path) => writeFileSync(path, 'b', { flag: 'r+' }),
  }
  for (const [what, change] of Object.entries(changes)) {
    const top = folderWith(t, { big: content })
    utimesSync(`${top}/big`, 1, 1)
    const file = found(top).files[0] as FileToPush
    t.ok(Buffer.concat([...read(top, file)]).equals(content))
    let bytes = 0
    const readAll = (): void => {
      for (const chunk of read(top, file)) {
        if (bytes === 0) change(`${top}/big`)
        bytes += chunk.length
      }
    }
    t.throws(readAll, /^"big" has changed while it was read/, safety(what))
    t.ok(bytes < content.length)
  }
})

void t.test('what has taken the place of a file since the walk is not read', async (t) => {
  const places = [
    () => {},
    (path: string) => symlinkSync('b', path),
    (path: string) => execFileSync('mkfifo', [path]),
  ]
  for (const make of places) {
    const top = folderWith(t, { a: 'one', b: 'two' })
    const file = found(top).files[0] as FileToPush
    rmSync(`${top}/a`)
    make(`${top}/a`)
    t.throws(() => read(top, file).next(), /^"a" has changed/)
  }
})
