import fs from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { SyncFollower } from '../../../../../agent/features/sources/sync/follower.ts'
import type { Timers } from '../../../../../runtime/clock.ts'
import { scratch } from '../../../../providers/sources/releases/folder.ts'
import { type Files, filesIn, Trees } from '../../../../providers/sources/releases/trees.ts'
import { safety } from '../../../../safety.ts'
import { until } from '../../../../until.ts'
import { targetOver } from './fixtures.ts'

/** A follower whose time stands still while it works. */
async function following(t: Test, repairs = false) {
  const [folder, trees] = [join(scratch(t), 'site'), new Trees()]
  const made = targetOver(t, folder, trees, { mayBlock: true })
  let now = 0
  let pause: { readonly endsAt: number; readonly fire: () => void } | null = null
  let paused = () => {}
  const timers: Timers = {
    now: () => now,
    after(ms, fire) {
      pause = { endsAt: now + ms, fire }
      paused()
      return { cancel: () => {} }
    },
  }
  const follower = new SyncFollower(made.target, repairs, { timers, onReport: () => {} })
  /** Resolves when the follower rests again. */
  const step = (cause: () => unknown) =>
    new Promise<void>((resolve) => {
      paused = resolve
      cause()
    })
  t.teardown(() => follower.stop())
  await step(() => follower.start())
  async function pass(ms: number): Promise<void> {
    const end = now + ms
    while (pause !== null && pause.endsAt <= end) {
      now = pause.endsAt
      await step(pause.fire)
    }
    now = end
  }
  async function want(files: Files): Promise<string> {
    const wanted = await made.wanted(files)
    await step(() => follower.want(wanted))
    return wanted.id
  }
  return { ...made, folder, trees, follower, pass, want, files: () => filesIn(join(folder, 'current')) }
}

t.test(
  'a revision whose command fails is undone, tried again rarely, and forgotten with the next',
  async (t) => {
    const { want, pass, runs, follower, files, folder } = await following(t)
    const good = await want({ a: '1' })
    const bad = await want({ bad: '' })
    t.strictSame(files(), { a: '1' }, safety('the link goes back'))
    t.strictSame(runs(), [good, bad, good])
    t.match(follower.report, {
      revision: good,
      isOfCommand: true,
      error: `the command ended with exit code 1; went back to ${good.slice(0, 7)}`,
    })
    await pass(29_000)
    t.equal(runs().length, 3)
    await pass(60_000)
    t.strictSame(runs().slice(3), [bad, good])
    t.equal(fs.readdirSync(join(folder, 'releases')).length, 2, 'the retry has written no further release')
    const fixed = await want({ a: '2' })
    t.match(follower.report, { revision: fixed, error: null })
  },
)

t.test('a first release stays although its command fails, and the command is tried again', async (t) => {
  const { want, pass, runs, follower, folder } = await following(t)
  const id = await want({ bad: '' })
  t.match(follower.report, { revision: id, error: 'no earlier release' })
  fs.rmSync(join(folder, 'current/bad'))
  await pass(31_000)
  t.strictSame(runs(), [id, id])
  t.match(follower.report, { error: null })
})

t.test('a failure to write is said once, and ends as soon as the agent is back', async (t) => {
  const { want, pass, trees, follower, notes } = await following(t)
  trees.beforeBlob = () => Promise.reject(new Error('broken off'))
  const id = await want({ a: '1' })
  await pass(20_000)
  t.strictSame(notes, [`error: ${id.slice(0, 7)}: broken off`])
  trees.beforeBlob = () => {}
  follower.retry()
  await until(() => follower.report?.revision === id && follower.report.error === null)
})

t.test('in idle time it links the next release, reports drift, and replaces a deleted link', async (t) => {
  const { want, pass, follower, folder, files, notes } = await following(t)
  await want({ a: '1' })
  await pass(1000)
  t.strictSame(Object.values(filesIn(join(folder, '.constellation/work'))), ['1'])
  fs.writeFileSync(join(folder, 'current/a'), 'edited')
  await pass(40_000)
  t.strictSame([follower.report?.drift, files()], [{ count: 1, paths: ['a'] }, { a: 'edited' }])
  t.equal(notes.filter((line) => line.includes('by hand')).length, 1)
  fs.rmSync(join(folder, 'current'))
  await pass(11_000)
  t.strictSame([follower.report?.drift, files()], [null, { a: '1' }])
})

t.test('with --repair drift leads to one fresh release', async (t) => {
  const { want, pass, follower, folder, files, runs } = await following(t, true)
  const id = await want({ a: '1' })
  fs.writeFileSync(join(folder, 'current/b'), 'added')
  await pass(40_000)
  t.strictSame([follower.report?.drift, files(), runs()], [null, { a: '1' }, [id, id]])
})
