import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { FastifyInstance } from 'fastify'
import t from 'tap'
import { Value } from 'typebox/value'
import { PERMISSIONS } from '../../../agent/http/base/permissions.ts'
import { harness } from './harness.ts'

t.test('every route is described, with its permission', async (t) => {
  // Every route that Fastify learns of, however it was added.
  const routes: { name: string; hidden: boolean }[] = []
  const onServer = (message: unknown): void => {
    const { fastify } = message as { fastify: FastifyInstance }
    fastify.addHook('onRoute', ({ method, url, schema }) => {
      for (const each of [method].flat()) {
        if (each !== 'HEAD') routes.push({ name: `${each} ${url}`, hidden: schema?.hide === true })
      }
    })
  }
  subscribe('fastify.initialization', onServer)
  const { app } = harness()
  unsubscribe('fastify.initialization', onServer)
  t.teardown(() => app.close())
  const answer = await app.inject('/openapi.json')
  const document = answer.json()
  t.equal(document.openapi, '3.1.0')
  const described: string[] = []
  for (const [path, item] of Object.entries<Record<string, Record<string, unknown>>>(document.paths)) {
    t.notMatch(path, '*')
    for (const [method, operation] of Object.entries(item)) {
      described.push(`${method.toUpperCase()} ${path.replace(/\{\w+\}/g, '*')}`)
      t.ok(PERMISSIONS.includes(operation['x-permission'] as never), `${method} ${path}`)
      t.ok(operation.summary)
      t.ok((operation.tags as string[]).length > 0)
      t.ok((operation.responses as Record<string, unknown>)['200'])
    }
  }
  t.same(
    described.toSorted(),
    routes
      .filter(({ hidden }) => !hidden)
      .map(({ name }) => name.replace(/:\w+/g, '*'))
      .toSorted(),
  )
  for (const { name } of routes.filter(({ hidden }) => hidden)) {
    const [method = '', url = ''] = name.split(' ')
    const refusal = await app.inject({ method: method as 'GET', url })
    t.equal(
      refusal.statusCode,
      method === 'OPTIONS' ? 200 : 405,
      `${name} is not described, so it does nothing`,
    )
  }
  const expected = [
    'GET /v1/kv/*',
    'PUT /v1/event/fire/*',
    'GET /api/v1/projects',
    'GET /api/v1/projects/*',
    'PUT /api/v1/projects/*',
    'DELETE /api/v1/projects/*',
    'GET /api/v1/projects/*/logs',
    'GET /api/v1/projects/*/routes',
    'GET /api/v1/projects/*/figures',
    'GET /api/v1/figures',
    'POST /api/v1/projects/*/rollback',
    'POST /api/v1/projects/*/promote',
    'POST /api/v1/projects/*/scale',
    'POST /api/v1/projects/*/move',
    'POST /api/v1/projects/*/build',
    'POST /api/v1/projects/*/exec',
    'POST /api/v1/projects/*/run',
    'POST /api/v1/projects/*/forward',
    'POST /api/v1/projects/*/restart',
    'POST /api/v1/projects/*/stop',
    'POST /api/v1/projects/*/start',
    'POST /api/v1/projects/*/start-without-quorum',
    'POST /api/v1/projects/*/takeover',
    'POST /api/v1/projects/*/restore',
    'GET /api/v1/projects/*/backups',
    'POST /api/v1/projects/*/backups/search',
    'GET /api/v1/projects/*/backups/policy',
    'PUT /api/v1/projects/*/backups/policy',
    'POST /api/v1/projects/*/backups/runs',
    'POST /api/v1/projects/*/backups/restore',
    'GET /api/v1/projects/*/jobs',
    'POST /api/v1/projects/*/jobs/*/runs',
    'GET /api/v1/backups',
    'GET /api/v1/outdated',
    'POST /api/v1/outdated',
    'GET /api/v1/snapshot/backups',
    'POST /api/v1/snapshot/backups/search',
    'GET /api/v1/snapshot/backups/policy',
    'PUT /api/v1/snapshot/backups/policy',
    'POST /api/v1/snapshot/backups/runs',
    'POST /api/v1/snapshot/backups/restore',
    'GET /api/v1/projects/*/snapshots',
    'DELETE /api/v1/projects/*/snapshots/*',
    'PUT /api/v1/projects/*/source',
    'DELETE /api/v1/projects/*/source',
    'GET /api/v1/files',
    'GET /api/v1/files/*',
    'PUT /api/v1/files/*',
    'DELETE /api/v1/files/*',
    'GET /api/v1/files/*/diff',
    'POST /api/v1/files/*/fetch',
    'POST /api/v1/files/*/rollback',
    'GET /api/v1/files/*/copy',
    'POST /api/v1/files/*/blobs',
    'PUT /api/v1/files/*/targets',
    'DELETE /api/v1/files/*/targets',
    'GET /api/v1/files/*/push',
    'PUT /api/v1/files/*/push/*/manifest',
    'PUT /api/v1/files/*/push/*/blobs',
    'POST /api/v1/files/*/push/*',
    'GET /api/v1/secrets',
    'PUT /api/v1/secrets/*',
    'POST /api/v1/secrets/*',
    'DELETE /api/v1/secrets/*',
    'GET /api/v1/secret-values/*',
    'POST /api/v1/templates/data',
    'GET /v1/query',
    'POST /v1/query',
    'GET /v1/query/*',
    'PUT /v1/query/*',
    'DELETE /v1/query/*',
    'GET /v1/query/*/execute',
    'GET /v1/query/*/explain',
    'GET /api/v1/dns',
    'GET /api/v1/dns/plan',
    'GET /api/v1/dns/export',
    'PUT /api/v1/dns/apply',
    'PUT /api/v1/dns/adopt',
    'PUT /api/v1/dns/check',
    'GET /api/v1/config',
    'GET /api/v1/settings',
    'PUT /api/v1/settings',
    'PUT /api/v1/settings/adopt',
    'PUT /api/v1/snapshot',
    'GET /api/v1/keyring',
    'PUT /api/v1/keyring/install',
    'PUT /api/v1/keyring/use',
    'PUT /api/v1/keyring/remove',
    'GET /api/v1/tls',
    'GET /api/v1/tls/ca',
    'PUT /api/v1/tls/rotate',
    'GET /api/v1/audit',
    'GET /api/v1/timeline',
    'GET /v1/operator/keyring',
    'POST /v1/operator/keyring',
    'PUT /v1/operator/keyring',
    'DELETE /v1/operator/keyring',
    'PUT /v1/kv/*',
    'PUT /v1/session/create',
    'PUT /v1/session/destroy/*',
    'PUT /v1/session/renew/*',
    'PUT /v1/snapshot',
    'PUT /v1/txn',
    'DELETE /v1/kv/*',
    'GET /v1/agent/self',
    'GET /v1/agent/members',
    'GET /v1/agent/version',
    'PUT /v1/agent/leave',
    'PUT /v1/agent/maintenance',
    'PUT /v1/agent/reload',
    'GET /v1/agent/join/*',
    'PUT /v1/agent/join/*',
    'GET /v1/agent/connect/*',
    'POST /v1/agent/connect/*',
    'GET /v1/connect/ca/*',
    'PUT /v1/connect/ca/*',
    'GET /v1/agent/force-leave/*',
    'PUT /v1/agent/force-leave/*',
    'GET /v1/coordinate/nodes',
    'GET /v1/coordinate/node/*',
    'GET /v1/coordinate/datacenters',
    'GET /v1/agent/services',
    'GET /v1/agent/service/*',
    'PUT /v1/agent/service/maintenance/*',
    'PUT /v1/agent/service/register',
    'GET /v1/agent/service/deregister/*',
    'PUT /v1/agent/service/deregister/*',
    'GET /v1/agent/checks',
    'PUT /v1/agent/check/register',
    'GET /v1/agent/check/deregister/*',
    'PUT /v1/agent/check/deregister/*',
    'GET /v1/agent/check/pass/*',
    'PUT /v1/agent/check/pass/*',
    'GET /v1/agent/check/warn/*',
    'PUT /v1/agent/check/warn/*',
    'GET /v1/agent/check/fail/*',
    'PUT /v1/agent/check/fail/*',
    'PUT /v1/agent/check/update/*',
    'GET /v1/acl/tokens',
    'GET /v1/acl/policies',
    'GET /v1/acl/roles',
    'GET /v1/acl/token/*',
    'GET /v1/acl/policy/*',
    'GET /v1/acl/role/*',
    'GET /v1/acl/policy/name/*',
    'GET /v1/acl/role/name/*',
    'GET /v1/acl/token/self',
    'GET /v1/acl/replication',
    'PUT /v1/acl/token',
    'PUT /v1/acl/policy',
    'PUT /v1/acl/role',
    'PUT /v1/acl/token/*',
    'PUT /v1/acl/policy/*',
    'PUT /v1/acl/role/*',
    'PUT /v1/acl/token/*/clone',
    'PUT /v1/acl/bootstrap',
    'DELETE /v1/acl/token/*',
    'DELETE /v1/acl/policy/*',
    'DELETE /v1/acl/role/*',
    'GET /api/v1/access',
    'GET /api/v1/access/whoami',
    'GET /api/v1/access/check',
    'PUT /api/v1/access/enable',
    'PUT /api/v1/access/disable',
    'PUT /api/v1/access/recover',
    'PUT /api/v1/access/assign',
    'PUT /api/v1/access/restrict',
    'GET /v1/acl/*',
    'PUT /v1/acl/*',
    'POST /v1/acl/*',
    'DELETE /v1/acl/*',
    'PUT /v1/agent/token/*',
    'GET /v1/agent/health/service/id/*',
    'GET /v1/agent/health/service/name/*',
    'GET /v1/agent/host',
    'GET /v1/agent/metrics',
    'GET /v1/agent/monitor',
    'GET /v1/operator/usage',
    'GET /v1/catalog/connect/*',
    'GET /v1/health/connect/*',
    'GET /v1/health/ingress/*',
    'GET /v1/catalog/datacenters',
    'GET /v1/catalog/nodes',
    'GET /v1/catalog/services',
    'GET /v1/catalog/service/*',
    'GET /v1/catalog/node/*',
    'GET /v1/catalog/node-services/*',
    'PUT /v1/catalog/register',
    'PUT /v1/catalog/deregister',
    'GET /v1/health/node/*',
    'GET /v1/event/list',
    'GET /v1/health/checks/*',
    'GET /v1/health/service/*',
    'GET /v1/health/state/*',
    'GET /v1/session/info/*',
    'GET /v1/session/list',
    'GET /v1/session/node/*',
    'GET /v1/snapshot',
    'GET /v1/status/leader',
    'GET /v1/status/peers',
    'DELETE /v1/operator/raft/peer',
    'GET /v1/operator/autopilot/configuration',
    'GET /v1/operator/autopilot/health',
    'GET /v1/operator/autopilot/state',
    'GET /v1/operator/raft/configuration',
    'POST /v1/operator/raft/transfer-leader',
    'PUT /v1/operator/autopilot/configuration',
    'PUT /v1/operator/raft/transfer-leader',
    'GET /api/v1/status',
    'GET /api/v1/nodes',
    'GET /api/v1/services',
    'GET /api/v1/docker',
    'GET /api/v1/findings',
    'GET /api/v1/findings/watch',
    'GET /api/v1/events',
    'GET /api/v1/kv/watch',
    'GET /api/v1/leases',
    'GET /api/v1/leases/history',
    'PUT /api/v1/leases/*/move',
    'PUT /api/v1/leases/*/release',
    'PUT /api/v1/lb/check',
    'GET /api/v1/raft',
    'PUT /api/v1/nodes/*/cordon',
    'PUT /api/v1/nodes/*/drain',
    'PUT /api/v1/nodes/*/uncordon',
    'PUT /api/v1/reload',
    'GET /api/v1/engine',
    'PUT /api/v1/engine',
    'GET /api/v1/nodes/*/debug/*',
    'PUT /api/v1/debug/profile',
    'GET /api/v1/reboot',
    'PUT /api/v1/reboot',
    'GET /api/v1/what-if',
    'GET /api/v1/roles',
    'DELETE /api/v1/roles',
    'GET /api/v1/certificates',
    'DELETE /api/v1/certificates',
    'POST /api/v1/certificates/import',
    'GET /api/v1/certificates/export',
    'GET /api/v1/certificates/health',
    'PUT /api/v1/certificates/check',
    'PUT /api/v1/certificates/trial',
    'POST /api/v1/certificates/order',
    'POST /api/v1/certificates/renew',
    'GET /api/v1/notify',
    'PUT /api/v1/notify/test',
    'PUT /api/v1/notify/retry',
    'GET /api/v1/revoked',
    'PUT /api/v1/revoked/*',
    'PUT /api/v1/raft/transfer',
    'PUT /api/v1/raft/peers/*',
    'DELETE /api/v1/raft/peers/*',
    'GET /api/v1/traefik',
    'GET /api/v1/traefik/explain',
    'GET /api/v1/traefik/pollers',
    'GET /api/v1/bridge',
    'GET /api/v1/reach',
    'GET /',
    'GET /healthz',
    'GET /readyz',
    'GET /metrics',
    'GET /openapi.json',
    'GET /ui',
    'GET /ui/',
    'GET /api/v1/ui/overview',
    'GET /api/v1/ui/keys',
    'GET /api/v1/ui/locks',
    'PUT /api/v1/nodes/*/maintenance',
  ]
  t.same(described.toSorted(), expected.toSorted())
})

t.test('answers are what their schemas say', async (t) => {
  const leases = [{ name: 'dns', holder: 'n1', fencingToken: 12, session: 's', heldBySelf: true }]
  const { app, consensus } = harness({ leases: { list: () => leases } })
  t.teardown(() => app.close())
  const server = { id: 'peer-1', voter: true, leader: true, lastContactMs: 0, lastIndex: 7, lastTerm: 3 }
  consensus.leaderReport = {
    term: 3,
    commitIndex: 7,
    servers: [{ ...server, healthy: true, stableSince: 0 }],
  }
  const put = (url: string, payload: string) => app.inject({ method: 'PUT', url, payload })
  await put('/v1/event/fire/e', 'payload')
  await put('/v1/kv/k?flags=1', 'v')
  await put(
    '/v1/agent/service/register',
    '{"Name":"web","Check":{"TTL":"1m"},"TaggedAddresses":{"lan":{"Address":"a","Port":1}}}',
  )
  const { paths } = (await app.inject('/openapi.json')).json()
  const asked: readonly (readonly [path: string, url?: string])[] = [
    ['/v1/agent/members'],
    ['/v1/agent/services'],
    ['/v1/agent/checks'],
    ['/v1/agent/self'],
    ['/v1/catalog/nodes'],
    ['/v1/catalog/service/{service}', '/v1/catalog/service/web'],
    ['/v1/health/service/{service}', '/v1/health/service/web'],
    ['/v1/health/state/{state}', '/v1/health/state/any'],
    ['/v1/event/list'],
    ['/v1/kv/{key}', '/v1/kv/k'],
    ['/v1/operator/raft/configuration'],
    ['/v1/operator/autopilot/configuration'],
    ['/v1/operator/autopilot/health'],
    ['/v1/operator/autopilot/state'],
    ['/api/v1/status'],
    ['/api/v1/nodes'],
    ['/api/v1/services'],
    ['/api/v1/leases'],
    ['/api/v1/raft'],
    ['/api/v1/keyring'],
    ['/api/v1/settings'],
    ['/api/v1/config'],
  ]
  for (const [path, url = path] of asked) {
    const { schema } = paths[path].get.responses[200].content['application/json']
    const answer = (await app.inject(url)).json()
    t.ok(Object.keys(answer).length > 0, `${url} answers something`)
    t.same([...Value.Errors(schema, answer)], [], url)
  }
})
