// @long: run by `npm run test:long`

import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { runsMs } from '../held-up.ts'
import { until } from '../until.ts'
import { ms } from './cluster.ts'
import { runCommand } from './command.ts'
import { Dev, freeHttpPort } from './dev-process.ts'
import { isRunning } from './exclusive.ts'
import { executable } from './executable.ts'
import { ask } from './http.ts'

t.test('dev --nodes 3 by the executable', { timeout: 110_000 }, async (t) => {
  const program = await executable()
  const folder = mkdtempSync(join(tmpdir(), 'constellation-test-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
  const httpPort = await freeHttpPort()
  const args = ['--nodes', '3', '--data-dir', join(folder, 'data'), '--http-port', String(httpPort)]
  const put = (port: number, key: string) => ask(port, `/v1/kv/${key}`, { method: 'PUT', body: key })
  const get = (port: number, key: string) => ask(port, `/v1/kv/${key}?raw`)

  const first = new Dev(t, program, args)
  const started = performance.now()
  const rows = await first.ready()
  t.comment(`a cluster after ${ms(performance.now() - started)}`)
  t.strictSame(
    rows.map(({ name, http }) => [name, http]),
    [0, 1, 2].map((i) => [`n${i + 1}`, httpPort + 10 * i]),
    'the table',
  )
  t.strictSame(rows.map(({ role }) => role).sort(), ['leader', 'voter', 'voter'])
  t.match(first.text, /3 of 3 nodes are ready/)
  t.match(first.text, new RegExp(`curl -X PUT -d hello http://127\\.0\\.0\\.1:${httpPort}/v1/kv/greeting`))
  t.ok(rows.every(({ pid }) => isRunning(pid)))
  t.match(await put(httpPort, 'ctrl-c'), { status: 200, text: 'true' })

  await t.test('a busy port is named, with the flag to change it', async (t) => {
    const again = await runCommand(program, ['dev', '--nodes', '1', '--http-port', String(httpPort)])
    t.equal(again.code, 1)
    t.match(
      again.err,
      new RegExp(`port ${httpPort} \\(HTTP of n1\\) is in use; choose another with --http-port`),
    )
  })

  const resolved = await runCommand(program, [
    'resolve',
    'n2.node.consul',
    '--http-addr',
    `127.0.0.1:${httpPort + 10}`,
  ])
  t.match(resolved.out, `127.0.0.1:${httpPort + 110}: NOERROR`, 'resolve finds the DNS port of a node')

  const interrupted = runsMs()
  first.child.kill('SIGINT')
  first.child.kill('SIGTERM')
  t.equal(await first.exited, 0, 'Ctrl-C is no failure')
  t.notMatch(first.text, /is killed/, 'two signals at once, as under npm, count as one')
  const stoppedAfter = runsMs() - interrupted
  t.ok(stoppedAfter < 12_000, `stopped within 12 s: ${ms(stoppedAfter)}`)
  t.notOk(
    rows.some(({ pid }) => isRunning(pid)),
    'nothing is left running',
  )
  t.ok(existsSync(join(folder, 'data/n1')), 'the state is kept')
  t.comment(`Ctrl-C: over after ${ms(stoppedAfter)}`)

  const second = new Dev(t, program, args.slice(2))
  const rowsAgain = await second.ready()
  t.equal(rowsAgain.length, 3, 'as many nodes as before')
  t.match(await get(httpPort + 20, 'ctrl-c'), { status: 200, text: 'ctrl-c' })
  const orphaned = performance.now()
  second.child.kill('SIGKILL')
  await until(() => rowsAgain.every(({ pid }) => !isRunning(pid)), {
    within: 15_000,
    why: 'its nodes end with it',
  })
  t.comment(`killed with -9: its nodes are gone after ${ms(performance.now() - orphaned)}`)
})
