import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import {
  generateClusterKey,
  keyFingerprint,
  parseClusterKey,
} from '../../../discovery/mesh/handshake/cluster-key.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { type Cluster, clusterTest } from '../cluster.ts'
import { type Running, startCommand } from '../command.ts'
import { Operator } from '../tokens/operator.ts'

const PAGE = join(import.meta.dirname, 'page.html')
const KEYRING = '/v1/operator/keyring'

/** Names that the browser finds on loopback: a page of a stranger, a name that a stranger leads to the agent, and a name at home. */
const [EVIL, REBOUND, HOME] = ['evil.example', 'rebound.example', 'n1']

/** What a page found out, by what it tried. */
type Outcome = Readonly<Record<string, string>>

t.setTimeout(120_000)
clusterTest('web pages in Chromium', { nodes: 1, timeoutMs: 110_000 }, async (t, cluster) => {
  const operator = new Operator(cluster.agents)
  await t.test('without access control', (t) => pagesTry(t, cluster, true))
  await operator.turn('enable')
  await t.test('with access control', (t) => pagesTry(t, cluster, false))
  await operator.run('access token update anonymous --policy global-management')
  await t.test('other origins do not get the rights of anonymous callers', (t) => pagesTry(t, cluster, true))
})

/** `isOpen`: callers without a token may do everything, and so may a page with the agent's own origin. */
async function pagesTry(t: Test, cluster: Cluster, isOpen: boolean): Promise<void> {
  const agent = cluster.agent('n1')
  await agent.ask('/v1/kv/written/?recurse', { method: 'DELETE' })
  const names = [EVIL, REBOUND, HOME] as const
  await agent.put('secret', 'of the house')
  await agent.put('script', 'window.leaked = "by a script"')
  await agent.put('image', '<svg xmlns="http://www.w3.org/2000/svg"/>')
  for (const name of names) await agent.put(`kept/${name}`, 'x')
  await agent.ask('/v1/agent/service/register', { method: 'PUT', body: '{"Name":"page"}' })
  const keys = names.map(() => [generateClusterKey(), generateClusterKey()] as const)

  const port = await cluster.freePort()
  const urls = names.map((name, i) => {
    const [key = '', formKey = ''] = keys[i] ?? []
    const target = name === EVIL ? `http://127.0.0.1:${agent.ports.http}` : ''
    const plain = `http://${HOME}:${agent.ports.http}`
    return `http://${name}:${port}/page?${new URLSearchParams({ agent: target, plain, key, formKey })}`
  })
  const outcomes = await visit(t, port, agent, urls)
  t.comment(JSON.stringify(outcomes, null, 1))

  const nothing = { script: 'error', leaked: 'undefined', events: 'error', image: 'error', get: 'error' }
  t.match(outcomes[EVIL], { ...nothing, read: 'TypeError', put: 'TypeError', install: 'TypeError' })
  const refused = { ...nothing, read: /^403 /, put: /^403 /, delete: /^403 /, install: /^403 / }
  t.match(outcomes[REBOUND], refused)
  t.match(
    outcomes[HOME],
    !isOpen ? refused : { read: '200 of the house', events: 'open', put: '200 true', install: '200 ' },
  )
  for (const name of [EVIL, REBOUND]) {
    t.equal(await agent.get(`written/${name}`), null, `${name} wrote no key`)
    t.equal(await agent.get(`kept/${name}`), 'x', `${name} deleted none`)
  }
  t.equal(await agent.get(`written/${HOME}`), isOpen ? 'x' : null)
  t.equal(await agent.get(`kept/${HOME}`), isOpen ? null : 'x')
  const installed = async () => {
    const [ring] = await agent.json<readonly { Keys: Readonly<Record<string, number>> }[]>(KEYRING)
    const has = (key: string) => Object.hasOwn(ring?.Keys ?? {}, keyFingerprint(parseClusterKey(key)))
    return keys.map((pair) => pair.map(has))
  }
  t.strictSame(await installed(), [
    [false, false],
    [false, false],
    [isOpen, isOpen],
  ])
  for (const key of isOpen ? (keys[2] ?? []) : []) {
    const body = JSON.stringify({ Key: key })
    const headers = { 'content-length': String(body.length), 'x-consul-token': agent.secret ?? '' }
    const removed = await agent.ask(KEYRING, { method: 'DELETE', body, headers })
    t.equal(removed.status, 200, removed.text)
  }
  t.match(await agent.json('/v1/agent/services'), { page: { ID: 'page' } }, 'the service is still registered')
  t.equal((await agent.ask('/v1/agent/service/deregister/page')).status, 200, 'an old client may do that')
}

/**
 * Lets Chromium open pages one after the other, and answers what they reported by their host. Whatever else is asked at `port` goes
 * to the agent, as it does once a name leads there.
 */
async function visit(t: Test, port: number, agent: AgentProcess, urls: readonly string[]) {
  const outcomes: Record<string, Outcome> = {}
  const [first = '', ...next] = urls
  const server = createServer(async (incoming, answer) => {
    if (incoming.url?.startsWith('/page?')) {
      answer.setHeader('content-type', 'text/html').end(readFileSync(PAGE))
    } else if (incoming.url === '/report') {
      Object.assign(outcomes, JSON.parse(await text(incoming)))
      answer.end(next.shift() ?? '')
    } else passOn(incoming, answer, agent)
  })
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  const profile = mkdtempSync(join(tmpdir(), 'constellation-chromium-'))
  const browser = startChromium(profile, first)
  t.teardown(async () => {
    browser.signal('SIGKILL')
    await browser.ended
    server.close()
    server.closeAllConnections()
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 })
  })
  await until(() => Object.keys(outcomes).length === urls.length, {
    why: () => ['every page has reported', outcomes, browser.err().slice(-2000)],
  })
  return outcomes
}

function passOn(incoming: IncomingMessage, answer: ServerResponse, agent: AgentProcess): void {
  const { url: path = '/', method, headers } = incoming
  const outgoing = request({ port: agent.ports.http, host: agent.host, path, method, headers }, (reply) => {
    answer.writeHead(reply.statusCode ?? 500, reply.headers)
    reply.pipe(answer)
    reply.on('error', () => answer.destroy())
  })
  outgoing.on('error', () => answer.destroy())
  answer.on('close', () => outgoing.destroy())
  incoming.pipe(outgoing)
}

/** Chromium with a profile of its own. It is killed after a minute. */
function startChromium(profile: string, url: string): Running {
  const names = [EVIL, REBOUND, HOME].map((name) => `MAP ${name} 127.0.0.1`)
  return startCommand(
    'chromium',
    [
      ...['--headless', '--disable-gpu', '--disable-dev-shm-usage', '--no-first-run', '--no-proxy-server'],
      ...['--disable-background-networking', '--disable-component-update', '--disable-sync'],
      ...['--disable-default-apps', '--disable-extensions', '--disable-features=HttpsUpgrades'],
      ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
      `--host-resolver-rules=${[...names, 'MAP * ~NOTFOUND', 'EXCLUDE 127.0.0.1'].join(', ')}`,
      `--user-data-dir=${profile}`,
      url,
    ],
    { env: { HOME: profile }, cwd: profile },
  )
}
