import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readOrEmpty } from '../../runtime/read.ts'
import { runUserCommand } from '../../runtime/user-command.ts'
import { until } from '../until.ts'

const NEVER = new AbortController().signal
const BASE = { env: { PATH: process.env.PATH }, timeoutMs: 60_000 }

t.test('it says how a command has failed', async (t) => {
  const run = (...argv: string[]) => runUserCommand({ ...BASE, argv }, NEVER)
  t.equal(await run('true'), null)
  t.equal(await run('sh', '-c', 'exit 3'), 'ended with exit code 3')
  t.equal(await run('sh', '-c', 'kill -9 $$'), 'ended with SIGKILL')
  t.equal(await run('true; true'), 'was not found')
  t.equal(await run(import.meta.filename), 'may not be run')
  t.match(await run(''), 'could not be started')
  t.equal(
    await runUserCommand({ ...BASE, argv: ['sleep', '600'], timeoutMs: 10 }, NEVER),
    'did not end within 0.01 s',
  )
})

t.test('the command gets its folder and variables, but not the token', async (t) => {
  const cwd = t.testdir()
  const env = { ...BASE.env, A: 'a', CONSTELLATION_HTTP_TOKEN: 'secret', CONSUL_HTTP_TOKEN: 'secret' }
  await runUserCommand({ ...BASE, cwd, env, argv: ['sh', '-c', 'env >seen'] }, NEVER)
  const seen = readFileSync(join(cwd, 'seen'), 'utf8')
  t.match(seen, /^A=a$/m)
  t.notMatch(seen, /secret/)
})

t.test('a stop also ends what the command has started, even if that ignores SIGTERM', async (t) => {
  const cwd = t.testdir()
  const stop = new AbortController()
  const argv = ['sh', '-c', `sh -c 'trap "" TERM; echo $$ >p; mv p pid; exec sleep 600' & wait`]
  const ended = runUserCommand({ ...BASE, cwd, argv }, stop.signal)
  await until(() => existsSync(join(cwd, 'pid')))
  stop.abort()
  t.equal(await ended, 'was stopped')
  const pid = Number(readFileSync(join(cwd, 'pid'), 'utf8'))
  await until(() => readOrEmpty(`/proc/${pid}/cmdline`) === '')
})
