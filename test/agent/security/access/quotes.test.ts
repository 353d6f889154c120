import t from 'tap'
import { NOTIFY_PREFIX } from '../../../../consensus/client.ts'
import { closedServer, rules } from './fixtures.ts'

const READS_ALL = 'operator read, key * read, node * read, service * read, event * read'

t.test('findings and messages do not quote what a rule hides', async (t) => {
  const { grant, consensus } = await closedServer(t)
  const key = `${NOTIFY_PREFIX}outbox/relay/1`
  await consensus.propose({ type: 'kv.set', key, value: Buffer.from('{}'), flags: 0n })
  const lines = [
    'GET /api/v1/findings',
    'HEAD /api/v1/findings/watch',
    'GET /api/v1/notify',
    `GET /v1/kv/${key}`,
  ]
  const statuses = async (short: string): Promise<number[]> => {
    const send = await grant(rules(short))
    return Promise.all(lines.map(async (line) => (await send(line)).statusCode))
  }
  t.same(await statuses(READS_ALL), [200, 200, 200, 200])
  t.same(await statuses(`${READS_ALL}, service db deny`), [403, 403, 403, 403])
  t.same(await statuses(`${READS_ALL}, node n2 deny`), [403, 403, 403, 403])
  t.same(await statuses(`${READS_ALL}, event deploy deny`), [200, 200, 403, 403])
  const list = 'GET /v1/kv/constellation/claim/?recurse'
  t.match((await (await grant(rules(READS_ALL)))(list)).body, key)
  t.notMatch((await (await grant(rules('operator read, key * read')))(list)).body, key)
})
