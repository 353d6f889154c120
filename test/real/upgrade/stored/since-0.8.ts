/* What 0.8.0 was the first to store outside of projects: how a release of that time stores it, and how today's must open it. */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { signIn, startProvider } from '../../../agent/features/oidc/provider.ts'
import { until } from '../../../until.ts'
import type { AgentProcess } from '../../agent-process.ts'
import type { Cluster } from '../../cluster.ts'
import { Operator } from '../../tokens/operator.ts'
import { answerOf } from './host.ts'

/** The secrets of a person's login and of a token with rules about projects, and the cluster key at the time of the takeover. */
export type LaterSecrets = Readonly<Record<'login' | 'colleague' | 'firstKey', string>>

export const LATER_PATHS = [
  '/api/v1/traefik/middlewares',
  '/api/v1/recipients',
  '/api/v1/access/oidc',
  '/api/v1/access/logins',
  '/v1/acl/policy/name/colleague',
]
const MIDDLEWARES = { office: { ipAllowList: { sourceRange: ['192.0.2.0/24'] } } }
const RULES = 'project "shop" { policy = "operate" }\nproject_prefix "" { policy = "deny" }'

/** Lets n2 take over while n1 has a write that it lacks, so that n1 sets its log aside. In the end n1 leads again, and n2 is dead. */
export async function setLogAside(
  cluster: Cluster,
  n1: AgentProcess,
  n2: AgentProcess,
  socketOf: (node: string) => string,
): Promise<void> {
  // Without access control, only root on the host may take over.
  const takeOver = (agent: AgentProcess) => {
    const connection = { createConnection: () => connect(socketOf(agent.name)) }
    const request = { method: 'POST', body: '{"force":true}', connection, bytesMax: 1 << 16 } as const
    const ask = async () => (await httpRequest('http://localhost/api/v1/raft/takeover', request)).text
    return until(async () => JSON.parse(await ask()).done, { within: 60_000, why: ask })
  }
  await until(() => n2.put('sent', 'yes'))
  await n2.stop()
  await until(() => n1.put('unsent', 'yes'))
  await n1.kill()
  n2.start()
  await takeOver(n2)
  await until(() => n2.put('taken', 'yes'))
  n1.start()
  await until(async () => (await n1.get('taken')) === 'yes', { within: 120_000 })
  await cluster.settled()
  await n2.kill()
  await takeOver(n1)
}

/** Stores a middleware, the age key, rules about projects and a login. Access control must be on, with the role `deploy`. */
export async function storeLater(
  t: Test,
  cluster: Cluster,
  run: (line: string, input?: string) => string,
): Promise<LaterSecrets> {
  const n1 = cluster.agent('n1')
  run('traefik middlewares set -', JSON.stringify(MIDDLEWARES))
  run('secrets recipient')
  run('access policy create colleague --rules -', RULES)
  const provider = await startProvider(t, { url: 'https://admin.example.com' })
  await answerOf(n1, '/api/v1/access/oidc', { ...provider.settings, groups: { shop: ['deploy'] } })
  const { secret: login } = await signIn(`http://127.0.0.1:${n1.ports.http}`, provider)
  return {
    login,
    colleague: run('access token create --policy colleague'),
    firstKey: readFileSync(cluster.keyFile, 'utf8'),
  }
}

/** Checks what the answers of `LATER_PATHS` do not show. It replaces the state of the cluster, so it comes last. */
export async function laterOpens(t: Test, n1: AgentProcess, tokens: LaterSecrets): Promise<void> {
  const statusOf = async (token: string, path: string, method: 'GET' | 'PUT' = 'GET') =>
    (await n1.ask(path, { method, headers: { 'x-consul-token': token } })).status
  t.equal(await statusOf(tokens.login, '/v1/kv/app/by-ann', 'PUT'), 200, 'a login has the rights of its role')
  t.equal(await statusOf(tokens.colleague, '/api/v1/projects/shop'), 200, 'a rule about a project counts')
  t.equal(await statusOf(tokens.colleague, '/api/v1/projects/other'), 403, 'for that project alone')

  const folder = join(n1.dataDir, 'raft.set-aside')
  const file = join(folder, readdirSync(folder)[0] ?? '')
  await until(async () => (await n1.ask('/api/v1/findings')).text.includes(file))
  t.equal(await n1.get('unsent'), null)
  const keyFile = join(n1.dataDir, '../first.key')
  writeFileSync(keyFile, tokens.firstKey, { mode: 0o600 })
  await new Operator([n1]).run(`snapshot restore --old-key-file ${keyFile} ${file}`)
  t.equal(await n1.get('unsent'), 'yes', 'the log that was set aside is reported, and can be restored')
}
