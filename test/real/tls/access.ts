import type { Test } from 'tap'
import { certificate, type PairFiles } from '../../agent/security/tls/openssl.ts'
import type { Cluster } from '../cluster.ts'
import { administer, curl } from './secure-node.ts'

/** Switches access control on, and leaves it on. */
export async function certificateRoles(t: Test, cluster: Cluster, clients: PairFiles): Promise<void> {
  const [n1, n2] = [cluster.agent('n1'), cluster.agent('n2')]
  const since = new Date().toISOString()
  // A warning follows if a Traefik has polled without a token.
  const [answer = ''] = (await administer(n1, 'access', 'enable', '--json')).split('\n')
  const { secret, accessor } = JSON.parse(answer)
  const operator = ['-H', `X-Consul-Token: ${secret}`]
  const put = (path: string, body: unknown, as: readonly string[]) =>
    curl(n2, path, '-XPUT', '-d', JSON.stringify(body), ...as)
  const showing = (name: string) => {
    const { cert, key } = certificate(cluster.folder, name, clients, `DNS:${name}.lan`)
    return ['--cert', cert, '--key', key]
  }
  const app = showing('app')
  await put('/v1/acl/policy', { Name: 'keys', Rules: 'key_prefix "app/" { policy = "write" }' }, operator)
  await put('/v1/acl/role', { Name: 'app', Policies: [{ Name: 'keys' }] }, operator)
  const token = JSON.parse((await put('/v1/acl/token', {}, operator)).text)
  await put('/v1/kv/app/a', 1, app)
  await put('/v1/kv/other', 1, app)
  await put('/v1/txn', [{ KV: { Verb: 'delete', Key: 'other' } }], app)
  await put('/v1/kv/app/a', 1, showing('stranger'))
  await curl(n2, '/v1/kv/app/a')
  await curl(n2, '/api/v1/audit', ...app)
  await administer(n2, 'kv', 'put', 'other', '1')
  await curl(n2, `/v1/acl/token/${token.SecretID}`, '-XDELETE', ...operator)
  await curl(n2, `/v1/acl/token/${token.AccessorID}?token=${secret}`, '-XDELETE')
  const record = await administer(n1, 'audit', '--json', '--since', since)
  const tokenKey = `constellation/access/token/${token.AccessorID}`
  const byOperator = { kind: 'rights', who: accessor, by: 'token', outcome: 'ok', index: Number }
  t.match(JSON.parse(record).entries, [
    { kind: 'rights', who: 'unix:operator', path: '/api/v1/access/enable', index: Number },
    { ...byOperator, names: ['keys'] },
    { ...byOperator, names: ['app'] },
    { ...byOperator, names: [tokenKey] },
    { who: 'cert:app.lan', status: 200, outcome: 'ok' },
    { who: 'cert:app.lan', status: 403, outcome: 'denied' },
    { who: 'cert:app.lan', status: 409, outcome: 'denied', names: ['delete other'] },
    { who: 'cert:stranger', status: 403 },
    { who: 'anonymous', kind: 'read', status: 403 },
    { path: '/api/v1/audit', status: 403 },
    { who: 'unix:operator', from: 'unix', outcome: 'ok' },
    { method: 'DELETE' },
    { ...byOperator, method: 'DELETE', names: [tokenKey] },
  ])
  t.notMatch(record, new RegExp(`${secret}|${token.SecretID}`))
}

/** Needs access control. */
export async function failedLogins(t: Test, cluster: Cluster): Promise<void> {
  const n1 = cluster.agent('n1')
  const started = performance.now()
  const { text } = await curl(
    n1,
    '/v1/kv/a?token=wrong[1-300]',
    '--parallel',
    '--parallel-immediate',
    '--parallel-max',
    '40',
  )
  const answered = text.split('ACL not found').length - 1
  t.ok(answered > 100 && answered <= 101 + (performance.now() - started) / 100, `${answered} were answered`)
  t.match(text, 'too many failed logins')
  t.match(await administer(n1, 'audit', '--outcome', 'limited'), /n1 +unknown +127.0.0.1 +limited/)
}
