import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import t, { type Test } from 'tap'
import { replaceFile } from '../../runtime/atomic-file.ts'
import { tempDir } from '../discovery/temp-dir.ts'
import { until } from '../until.ts'
import { leftoverOf } from './leftover.ts'

function place(t: Test) {
  const folder = tempDir(t)
  const path = join(folder, 'state')
  return { folder, path, text: () => readFileSync(path, 'utf8'), names: () => readdirSync(folder).sort() }
}

/** Starts a process that writes its input to `path`, and resolves once it has begun. */
async function otherWriter(t: Test, path: string) {
  const source = `
    import { replaceFile } from '${new URL('../../runtime/atomic-file.ts', import.meta.url)}'
    await replaceFile(process.argv[1], (async function* () {
      process.stdout.write('begun')
      yield* process.stdin
    })())`
  const child = spawn(process.execPath, ['--input-type=module', '-e', source, path], {
    env: {},
    timeout: 20_000,
  })
  t.teardown(() => child.kill('SIGKILL'))
  const ended = once(child, 'exit')
  await once(child.stdout, 'data')
  return { child, ended }
}

t.test('it writes text and streams, for the owner alone or with a given mode', async (t) => {
  const { path, text, names } = place(t)
  t.equal(await replaceFile(path, 'grün'), 5)
  t.same([text(), statSync(path).mode & 0o777], ['grün', 0o600])
  const ownership = {
    uid: process.getuid() === 0 ? 4711 : process.getuid(),
    gid: process.getgid(),
    mode: 0o664,
  }
  const stream = new PassThrough()
  stream.write('one ')
  t.equal(await replaceFile(path, stream.end('two'), { ownership }), 7)
  const { uid, gid, mode } = statSync(path)
  t.same([text(), { uid, gid, mode: mode & 0o777 }, names()], ['one two', ownership, ['state']])
})

t.test('a folder is made only on request', async (t) => {
  const path = join(tempDir(t), 'a', 'b', 'state')
  await t.rejects(replaceFile(path, 'x'), { code: 'ENOENT' })
  t.equal(await replaceFile(path, 'x', { makeFolder: true }), 1)
})

t.test('a failure leaves the old content and nothing else', async (t) => {
  const { folder, path, text, names } = place(t)
  await replaceFile(path, 'old')
  async function* broken() {
    yield Buffer.from('half')
    throw new Error('cut off')
  }
  await t.rejects(replaceFile(path, broken()), /cut off/)
  const check = (temporary: string) => Promise.reject(new Error(`refused ${readFileSync(temporary)}`))
  await t.rejects(replaceFile(path, 'new', { check }), /refused new/)
  mkdirSync(join(folder, 'folder'))
  await t.rejects(replaceFile(join(folder, 'folder'), 'new'), { code: 'EISDIR' })
  t.same([text(), names()], ['old', ['folder', 'state']])
})

t.test('the last call wins, also behind one that is slow or fails', async (t) => {
  const { path, text, names } = place(t)
  const slow = new PassThrough()
  const refused = { check: () => Promise.reject(new Error('refused')) }
  const writes = Promise.allSettled([
    replaceFile(path, slow),
    replaceFile(path, 'second', refused),
    replaceFile(path, 'last'),
  ])
  await until(() => names().length > 0)
  slow.end('first')
  t.same(
    (await writes).map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled'],
  )
  t.same([text(), names()], ['last', ['state']])
})

t.test('two processes write whole files, and neither disturbs the other', async (t) => {
  const { path, text, names } = place(t)
  const { child, ended } = await otherWriter(t, path)
  child.stdin.write('the other ')
  await replaceFile(path, 'this one')
  t.equal(text(), 'this one')
  child.stdin.end('process')
  t.same(await ended, [0, null])
  t.same([text(), names()], ['the other process', ['state']])
})

t.test('what killed writers leave does not pile up, and files of the user stay', async (t) => {
  const { folder, path, names } = place(t)
  for (let kills = 0; kills < 2; kills++) {
    const { child, ended } = await otherWriter(t, path)
    child.kill('SIGKILL')
    await ended
    t.equal(names().length, 1)
  }
  const others = [leftoverOf('other'), 'state.1.tmp', 'state.tmp']
  // In a container the next process has the id of the killed one.
  for (const name of [...others, leftoverOf('state', process.pid)]) writeFileSync(join(folder, name), 'x')
  await replaceFile(path, 'new')
  t.same(names(), [...others, 'state'].sort())
})
