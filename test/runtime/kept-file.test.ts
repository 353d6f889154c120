import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { KeptFile } from '../../runtime/kept-file.ts'
import { capturedLog } from '../discovery/mesh/cluster.ts'
import { tempDir } from '../discovery/temp-dir.ts'
import { until } from '../until.ts'

/** A file in a folder that cannot be written until `free` is called: a file has its place. */
async function blocked(t: Test, throttleMs: number) {
  const folder = join(tempDir(t), 'folder')
  await writeFile(folder, 'in the way')
  const { lines, log } = capturedLog()
  const file = new KeptFile({ path: join(folder, 'state.json'), throttleMs, retryMs: 10 }, { log })
  const free = async () => {
    await rm(folder)
    await mkdir(folder, { recursive: true })
  }
  return { file, lines, free }
}

t.test('what a flush could not write is written when there is room again', async (t) => {
  const { file, lines, free } = await blocked(t, 60_000)
  file.save(() => 'one')
  await t.rejects(file.flush(), { code: 'EEXIST' })
  t.match(lines.at(-1), { level: 50, file: file.path, err: { code: 'EEXIST' } })
  await free()
  await until(async () => (await readFile(file.path, 'utf8').catch(() => '')) === 'one', {
    why: 'it is written',
  })
})

t.test('what is saved meanwhile goes the same way', async (t) => {
  const { file, free } = await blocked(t, 5)
  file.save(() => 'one')
  await t.rejects(file.flush(), { code: 'EEXIST' })
  file.save(() => 'two')
  await free()
  await until(
    async () => {
      return (await readFile(file.path, 'utf8').catch(() => '')) === 'two'
    },
    { why: 'the newer text is written' },
  )
  await file.flush()
})

/** Answers whether a step has replaced the file, which costs two syncs. */
async function replacing(t: Test) {
  const file = new KeptFile({ path: join(tempDir(t), 'state.json'), throttleMs: 60_000 }, capturedLog())
  const replaces = async (how: 'save' | 'refresh', ...texts: string[]): Promise<boolean> => {
    const before = await stat(file.path).catch(() => null)
    for (const text of texts) file[how](() => text)
    await file.flush()
    return (await stat(file.path)).ino !== before?.ino
  }
  return { file, replaces }
}

t.test('the same text is not written again, unless the file is gone', async (t) => {
  const { file, replaces } = await replacing(t)
  t.same(
    [await replaces('save', 'one'), await replaces('save', 'one'), await replaces('save', 'two')],
    [true, false, true],
  )
  await rm(file.path)
  t.ok(await replaces('save', 'two'))
})

t.test('a refresh overwrites the file where it is, and stands in for no save', async (t) => {
  const { file, replaces } = await replacing(t)
  t.ok(await replaces('refresh', '[1000]'), 'the first write of a run')
  t.notOk(await replaces('refresh', '[9]'))
  t.same(JSON.parse(await readFile(file.path, 'utf8')), [9])
  t.ok(await replaces('save', '[9]'))
  file.save(() => '[7]')
  t.ok(await replaces('refresh', '[8]'))
})
