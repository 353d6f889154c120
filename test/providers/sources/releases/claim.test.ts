import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { GRACE_MS, GRACED_MAX } from '../../../../providers/sources/releases/prune.ts'
import { safety } from '../../../safety.ts'
import { NEVER, scratch, target } from './folder.ts'
import { filesIn } from './trees.ts'

const FOREIGN: Readonly<Record<string, (folder: string, outside: string) => void>> = {
  'current" is a folder': (folder) => fs.mkdirSync(join(folder, 'current/mine'), { recursive: true }),
  'current" is a file': (folder) => fs.writeFileSync(join(folder, 'current'), 'mine'),
  'current" is a link to "releases/2024"': (folder) =>
    fs.symlinkSync('releases/2024', join(folder, 'current')),
  'releases" is a link': (folder, outside) => fs.symlinkSync(outside, join(folder, 'releases')),
}

for (const [message, make] of Object.entries(FOREIGN)) {
  t.test(`a folder is refused if "${message}`, async (t) => {
    const [folder, outside] = [scratch(t), scratch(t)]
    make(folder, outside)
    const before = filesIn(folder)
    await t.rejects(target(t, { folder }).publish({ a: '1' }), { code: 'SRC_REFUSED', message })
    t.strictSame(
      [filesIn(folder), filesIn(outside)],
      [before, {}],
      safety('a refused folder is left as it is'),
    )
  })
}

t.test('a folder serves one source and one writer', async (t) => {
  const { folder, publish, releases } = target(t)
  const misspelt = target(t, { folder, source: 'stie' }).releases
  await misspelt.current()
  misspelt.close()
  await publish({ a: '1' })
  const second = target(t, { folder })
  await t.rejects(second.publish({ a: '2' }), { code: 'SRC_BUSY' }, safety('two never write one folder'))
  releases.close()
  await t.rejects(target(t, { folder, source: 'other' }).publish({ a: '3' }), {
    message: 'follows the source "site"',
  })
  t.strictSame(second.files(), { a: '1' })
  await second.publish({ a: '2' })
  t.strictSame(second.files(), { a: '2' })
})

for (const gone of [
  '',
  'current',
  'releases',
  '.constellation',
  '.constellation/records',
  '.constellation/work',
]) {
  t.test(`it recovers when "${gone || 'everything'}" is deleted by hand`, async (t) => {
    const { folder, publish, releases, files } = target(t)
    await publish({ a: '1', b: '1' })
    await releases.prepare(NEVER)
    fs.rmSync(join(folder, gone), { recursive: true })
    await publish({ a: '1', b: '1' })
    t.strictSame(files(), { a: '1', b: '1' })
    await publish({ a: '1', b: '2' })
    t.strictSame(files(), { a: '1', b: '2' })
    await t.rejects(target(t, { folder }).releases.current(), { code: 'SRC_BUSY' }, 'and has the lock')
  })
}

t.test('a damaged record leads to a fresh release beside the old one', async (t) => {
  const first = target(t)
  const id = await first.publish({ a: '1' })
  first.releases.close()
  const record = join(first.folder, '.constellation/records', id)
  fs.writeFileSync(record, fs.readFileSync(record, 'utf8').replace('["a"', '["b"'))
  const { publish, names, files } = target(t, { folder: first.folder })
  await publish({ a: '1' })
  t.strictSame([names(), files()], [[id, `${id}.2`], { a: '1' }])
})

t.test('a release goes when it is beyond `keep` and its grace is over, and other files never', async (t) => {
  let now = Date.now()
  const { folder, publish, releases, names } = target(t, { keep: 2, clock: { wall: () => now } })
  fs.mkdirSync(join(folder, 'releases/2024'), { recursive: true })
  fs.writeFileSync(join(folder, 'notes'), 'mine')
  const ids = [await publish({ a: '1' })]
  // The grace begins when a release stops being current, however old it is.
  now = Math.ceil(now / 1000) * 1000 + 10 * GRACE_MS
  for (const a of ['2', '3']) {
    ids.push(await publish({ a }))
    now += 1000
  }
  t.equal(await releases.prune(NEVER), GRACE_MS - 2000)
  t.equal(names().length, 4, safety('a release stays during its grace'))
  now += 2 * GRACE_MS
  t.equal(await releases.prune(NEVER), Infinity)
  t.strictSame(names(), ['2024', ...ids.slice(1)].sort())
  t.equal(fs.readFileSync(join(folder, 'notes'), 'utf8'), 'mine')
  t.strictSame(fs.readdirSync(join(folder, '.constellation/work')), [])
  t.equal(fs.readdirSync(join(folder, '.constellation/records')).length, 2)
})

t.test('the last good release of a trial is never pruned', async (t) => {
  let now = Date.now()
  const { publish, releases, names, trees } = target(t, { keep: 1, clock: { wall: () => now } })
  const good = await publish({ a: '1' })
  for (const a of ['2', '3']) {
    const { name } = await releases.write({ at: '' }, await trees.add({ a }), trees, NEVER)
    await releases.switchTo(name, { isTrial: true })
    now += 2 * GRACE_MS
    await releases.prune(NEVER)
    t.strictSame(names(), [good, name].sort(), safety('the last good release stays'))
  }
})

t.test('changes without a pause leave a bounded number of trees', async (t) => {
  const { publish, names, folder } = target(t, { keep: 2, clock: { wall: () => 1e12 } })
  for (let i = 0; i < GRACED_MAX + 12; i++) await publish({ a: String(i) })
  t.equal(names().length, 2 + GRACED_MAX + 1)
  t.ok(fs.readdirSync(join(folder, '.constellation/work')).length <= 2)
})

t.test('on a full disk the last good release stays, and the link can still go back', async (t) => {
  const folder = scratch(t)
  if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', folder]).status !== 0)
    return t.pass('needs the right to mount', { skip: 'it cannot mount a tmpfs' })
  t.teardown(() => void spawnSync('umount', ['--lazy', folder]))
  const { publish, releases, trees, files } = target(t, { folder })
  const fill = () =>
    t.throws(() => fs.writeFileSync(join(folder, 'filler'), Buffer.alloc(2 ** 21)), { code: 'ENOSPC' })
  const good = await publish({ a: '1' })

  await t.rejects(publish({ a: 'x'.repeat(2 ** 21) }), { message: 'the disk is too full for 2' })
  t.strictSame(trees.reads, [], 'what cannot fit is not begun')
  trees.beforeBlob = fill
  await t.rejects(publish({ a: '2' }), { code: 'SRC_FAILED', message: 'the disk is full' })
  t.strictSame(files(), { a: '1' }, safety('the last good release stays'))

  trees.beforeBlob = () => {}
  fs.rmSync(join(folder, 'filler'))
  const { name } = await releases.write({ at: '' }, await trees.add({ a: '2' }), trees, NEVER)
  await releases.switchTo(name, { isTrial: true })
  t.strictSame(files(), { a: '2' })
  fill()
  await releases.switchTo(good)
  await releases.confirm()
  t.strictSame(files(), { a: '1' })
})
