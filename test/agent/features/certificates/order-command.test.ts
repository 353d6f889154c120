import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { orderJson } from '../../../../agent/features/certificates/ordering/routes.ts'
import type { OrderStatus } from '../../../../providers/certificates/ordering/status.ts'
import { inDays } from '../../../providers/certificates/import/pki.ts'
import { inProcess } from '../../cli/run.ts'
import { orderFor } from './commanded.ts'

const problem = { code: 'acme-refused', message: 'the CA said no' }
const a = (state: OrderStatus['state'], more: Partial<OrderStatus> = {}) =>
  orderFor('a.test', { state, ...more })
const done = a('valid', { coveredBy: ['a.test'], renewAt: inDays(60) })

/** Runs a command against an agent that gives these answers, and then repeats the last. Null breaks the connection. */
async function against(t: Test, answers: (readonly OrderStatus[] | null)[], ...args: string[]) {
  const seen: string[] = []
  const agent = createServer((request, response) => {
    seen.push(`${request.method} ${request.url}`)
    const orders = (answers.length > 1 ? answers.shift() : answers[0])?.map(orderJson)
    const certificates = [{ id: 'a.test', notAfter: new Date(inDays(90)).toISOString() }]
    if (orders === undefined) response.destroy()
    else response.end(JSON.stringify({ isCurrent: true, certificates, orders }))
  })
  await new Promise<void>((resolve) => agent.listen(0, '127.0.0.1', resolve))
  t.teardown(() => agent.close())
  const address = `127.0.0.1:${(agent.address() as AddressInfo).port}`
  return { ...(await inProcess('certificates', ...args, '--http-addr', address)), seen }
}

t.test('order tells its progress, and outlives a restart of the agent', async (t) => {
  const answers = [[a('waiting')], null, [a('ordering', { challenge: 'http-01' })], [done]]
  t.match(await against(t, answers, 'order', 'a.test'), {
    code: 0,
    out: /^a.test: valid until .*, in 90 days; renews in 60 days\n$/,
    err: /still waiting\na.test: waits for its turn\na.test: ordering by http-01\n$/,
  })
})

t.test('one failure fails the command, although the cluster tries again', async (t) => {
  const b = (state: OrderStatus['state']) => orderFor('*.b.test', { state, problem })
  const answers = [
    [a('waiting'), b('waiting')],
    [a('ordering'), b('failing')],
    [done, b('ordering')],
  ]
  t.match(await against(t, answers, 'renew', 'a.test', '*.b.test'), {
    code: 1,
    out: /^a.test: valid until/,
    err: /\*.b.test: failed: the CA said no\n`constellation doctor` says what to do\n$/,
    seen: ['POST /api/v1/certificates/renew?name=a.test&name=*.b.test', /^GET/, /^GET/],
  })
})

t.test('without a result', async (t) => {
  t.match(await against(t, [[a('waiting')]], 'order', 'a.test', '--no-wait'), {
    code: 0,
    out: 'a.test: waits for its turn\n',
    seen: [/^POST/],
  })
  t.match(await against(t, [[a('ordering')]], 'order', 'a.test', '--timeout', '1s'), {
    code: 75,
    err: /the cluster goes on/,
  })
  t.match(await against(t, [[a('waiting')], []], 'order', 'a.test'), {
    code: 1,
    err: /nothing wants it any longer/,
  })
})
