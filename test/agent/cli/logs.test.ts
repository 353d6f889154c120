import t from 'tap'
import { createLogger } from '../../../agent/telemetry/log.ts'
import { LogFeed } from '../../../agent/telemetry/log-feed.ts'
import { until } from '../../until.ts'
import { harness, listen } from '../http/harness.ts'
import { inProcess, startConstellation } from './run.ts'

t.test('logs shows past lines, and follows until the agent stops', async (t) => {
  const logFeed = new LogFeed()
  const log = createLogger({ level: 'debug', format: 'json', feed: logFeed }, { write() {} })
  const { app } = harness({ logFeed })
  t.teardown(() => app.close())
  const logs = ['logs', '--http-addr', `127.0.0.1:${await listen(app)}`]
  t.strictSame(await inProcess(...logs), { code: 0, out: '', err: '' })
  log.warn('one\u001b[2J')
  log.debug('two')
  t.match((await inProcess(...logs)).out, /^\S+ \[WARN\] one\\u001b\[2J\n\S+ \[DEBUG\] two\n$/)
  t.has(JSON.parse((await inProcess(...logs, '--json', '-n', '1')).out), { msg: 'two' })
  t.has(JSON.parse((await inProcess(...logs, '--json', '-n', '1', '--level', 'warn')).out), { level: 40 })
  t.match(await inProcess(...logs, '-n', 'many'), { code: 64 })

  const follower = startConstellation([...logs, '-f'])
  await until(() => follower.out().includes('two'))
  log.info('three')
  await until(() => follower.out().includes('three'))
  await app.close()
  t.match(await follower.ended, { code: 1, err: 'has stopped' })
})
