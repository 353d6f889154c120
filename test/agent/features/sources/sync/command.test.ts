// @long
import fs from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { scratch } from '../../../../providers/sources/releases/folder.ts'
import { filesIn } from '../../../../providers/sources/releases/trees.ts'
import { startCommand } from '../../../../real/command.ts'
import { safety } from '../../../../safety.ts'
import { until } from '../../../../until.ts'
import { runInProcess } from '../../../cli/run.ts'
import { rules } from '../../../security/access/fixtures.ts'
import { COMMAND, runsIn } from './fixtures.ts'
import { serving } from './server.ts'

const MAIN = join(import.meta.dirname, '../../../../../agent/main.ts')

async function user(t: Test) {
  const world = await serving(t)
  const { folder, env } = world
  const sync = (...args: string[]) => runInProcess(['files', 'sync', 'site', folder, ...args], { env })
  const start = (...args: string[]) => {
    const running = startCommand(process.execPath, [MAIN, 'files', 'sync', 'site', folder, ...args], { env })
    t.teardown(() => running.signal('SIGKILL'))
    return running
  }
  const report = () => world.context.targets.of('site')[0]
  return { ...world, sync, start, report, files: () => filesIn(join(folder, 'current')) }
}

t.test('--once writes the revision, and runs the command only for a switch', async (t) => {
  const { sync, push, folder, files, report } = await user(t)
  t.match(await sync('--once'), { code: 1, err: 'there is no source "site"' })
  t.notOk(fs.existsSync(folder))
  const large = 'x'.repeat(300_000)
  const good = await push('site', { a: '1', large })
  t.match(await sync('--once', '--', ...COMMAND), { code: 0, out: `is now on ${good.slice(0, 7)}` })
  t.match(await sync('--once', '--', ...COMMAND), { code: 0, out: 'was already on' })
  const bad = await push('site', { bad: '' })
  t.match(await sync('--once', '--', ...COMMAND), { code: 1, err: 'ended with exit code 1; went back' })
  t.match(await sync('--once', '--timeout', '100ms', '--', 'sleep', '600'), {
    code: 1,
    err: 'did not end within 0.1 s',
  })
  t.strictSame(runsIn(folder), [good, bad, good])
  t.ok(files().large === large, safety('the last good release stays'))
  t.equal(report(), undefined)
})

t.test('--once tells of drift, and repairs it on request', async (t) => {
  const { sync, push, folder, files } = await user(t)
  await push('site', { a: '1' })
  await sync('--once')
  fs.writeFileSync(join(folder, 'current/\x1b[2J'), '')
  const { out, err } = await sync('--once', '--json')
  t.match(JSON.parse(out), { isChanged: false, drift: { count: 1 } })
  t.match(err, '1 file changed by hand in the current release ("\\u001b[2J")')
  await sync('--once', '--repair')
  t.strictSame(files(), { a: '1' })
})

t.test('--once waits for its host, and without a leader takes what that has', async (t) => {
  const { sync, push, record, files, context } = await user(t)
  await push('site', { a: '1' })
  const arrive = await record('site', { a: '2' })
  t.match(await sync('--once', '--wait', '0s'), { code: 75, err: 'nothing was changed' })
  const looks = t.capture(context.copies, 'onChange', context.copies.onChange)
  const waiting = sync('--once')
  await until(() => looks.calls.length > 0)
  arrive()
  t.match(await waiting, { code: 0 })
  t.strictSame(files(), { a: '2' })

  await push('site', { a: '3' })
  await record('site', { a: '4' })
  t.capture(context.records, 'refresh', () => Promise.reject(new Error('no leader')))
  t.match(await sync('--once'), { code: 75, out: 'no leader to confirm' })
  t.strictSame(files(), { a: '3' })
})

t.test('mistakes in the command line end with 64', async (t) => {
  for (const args of [
    ['/srv/site', 'site'],
    ['site', ''],
    ['site', 'x', '--keep', '0'],
    ['site', 'x', '--json'],
    ['site'],
  ])
    t.match(await runInProcess(['files', 'sync', ...args]), { code: 64 }, args.join(' '))
})

t.test('a program is never taken from the files of the source', async (t) => {
  const { sync, push, folder } = await user(t)
  await push('site', { run: '#!/bin/sh\ntouch "$FILES_RELEASE/../../ran"' })
  for (const program of ['./run', 'current/run'])
    t.match(await sync('--once', '--', program), { code: 1, err: 'was not found' })
  t.notOk(fs.existsSync(join(folder, 'ran')), safety('commands never come from the cluster'))
})

t.test(
  'after kill -9 between switch and command the lock is free, and the command runs without an agent',
  async (t) => {
    const { sync, start, push, folder, app } = await user(t)
    const id = await push('site', { a: '1' })
    t.match(await start('--', 'sh', '-c', 'kill -9 $PPID').ended, { code: 137 })
    await app.close()
    t.match(await sync('--once', '--', ...COMMAND), { code: 1, err: 'no agent answers' })
    t.strictSame(runsIn(folder), [id], safety('a switch is followed by its command'))
  },
)

t.test(
  'a running sync outlasts a removal and a revoked token, says each once, and stops cleanly',
  async (t) => {
    const { sync, start, push, remove, reader, grant, files, report, folder } = await user(t)
    const tokenFile = join(scratch(t), 'token')
    fs.writeFileSync(tokenFile, reader.secret)
    const slow = 'test ! -e current/slow || { touch begun; until test -e go; do sleep 0.05; done; }'
    const running = start('--token-file', tokenFile, '--', 'sh', '-c', slow)
    const follows = async (a: string) => {
      const id = await push('site', { a })
      await until(() => report()?.revision === id, { why: running.err })
      t.strictSame(files(), { a })
    }
    await follows('1')
    t.match(
      await sync('--once'),
      { code: 75, err: 'another `files sync`' },
      safety('two never write one folder'),
    )
    const told = running.err().length
    await remove('site')
    await until(() => running.err().includes('until there is one', told))
    t.strictSame(files(), { a: '1' }, safety('the files of a removed source stay'))
    await follows('2')

    const next = await grant(rules('files site read'))
    await reader.revoke()
    await until(() => running.err().includes('ACL not found'))
    fs.writeFileSync(tokenFile, next.secret)
    await follows('3')
    t.equal(running.err().match(/warning: .*ACL not found/g)?.length, 1)

    const before = report()?.revision
    const id = await push('site', { slow: '' })
    await until(() => fs.existsSync(join(folder, 'begun')))
    t.equal(report()?.revision, before, 'a revision is reported only after its command')
    running.signal('SIGTERM')
    fs.writeFileSync(join(folder, 'go'), '')
    t.match(await running.ended, { code: 0 })
    t.match(report(), { revision: id, error: null, sync: 'stopped' })
    t.match(await sync('--forget', '--token-file', tokenFile), { code: 0 })
    t.equal(report(), undefined)
  },
)
