// @long: run by `npm run test:long`

import { Resolver } from 'node:dns/promises'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  socksProxy,
  tailscaled,
  tailscaleStatus,
  trace,
  WITHOUT_CONTROL_PLANE,
  webServer,
} from '../providers/node-facts/servers.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { clusterTest } from './cluster.ts'

const PORTS = { plain: 9001, warped: 9002, tailed: 9003, near: 9004, far: 9005 }

/** Waits until /v1/health, DNS and the Traefik document of an agent offer these services and no others. */
async function routed(agent: AgentProcess, ...wanted: readonly string[]): Promise<void> {
  const resolver = new Resolver()
  resolver.setServers([`127.0.0.1:${agent.ports.dns}`])
  const wrong = async (): Promise<readonly string[]> => {
    const document = (await agent.ask('/api/v1/traefik')).text
    const found: string[] = []
    for (const [name, port] of Object.entries(PORTS)) {
      const views = [
        (await agent.json<unknown[]>(`/v1/health/service/${name}?passing`)).length > 0,
        (await resolver.resolve4(`${name}.service.constellation`).catch(() => [])).length > 0,
        document.includes(`:${port}"`),
      ]
      if (views.includes(!wanted.includes(name))) found.push(`${name}: ${views}`)
    }
    return found
  }
  await until(async () => (await wrong()).length === 0, { why: wrong })
}

clusterTest('routes follow the facts about a node', { nodes: 0, timeoutMs: 110_000 }, async (t, cluster) => {
  const echoes = [await webServer(t, '203.0.113.7'), await webServer(t, '203.0.113.7\n')]
  const [warp, tailscale] = [await webServer(t, trace('on')), await tailscaled(t)]
  const [config, directory] = [join(cluster.folder, 'agent.yaml'), join(cluster.folder, 'services')]
  mkdirSync(directory)
  writeFileSync(
    join(directory, 'warped.yaml'),
    `name: warped\nport: ${PORTS.warped}\nlabels: { traefik.enable: true, constellation.requires: warp }`,
  )
  writeFileSync(
    config,
    `node:
  public_ipv4: echo
  public_ipv6: fd00::2
  echo_services: [ ${echoes.map(({ url }) => url)} ]
  networks: { here: 127.0.0.0/8, vpn: missing0 }
providers:
  files: { directory: ${directory} }
  tailscale: { socket: ${tailscale.socket}, interval: 1s }
  warp:
    url: ${warp.url.replace('127.0.0.1', 'trace.example')}
    proxy: socks5://127.0.0.1:${await socksProxy(t)}
    interval: 1s
`,
  )
  const n1 = await cluster.add('n1')
  const n2 = await cluster.add('n2', { args: ['--config', config] })
  await cluster.start()
  for (const [Name, requires] of [
    ['plain', ''],
    ['tailed', 'tailscale'],
    ['near', 'network:here'],
    ['far', 'network:vpn'],
  ] as const) {
    const Tags = ['traefik.enable=true', `constellation.requires=${requires}`]
    await n2.ask('/v1/agent/service/register', {
      method: 'PUT',
      body: JSON.stringify({ Name, Port: PORTS[Name], Tags }),
    })
  }
  const members = async () => (await runCli(n1, ['members', '-v'])).out.replace(/ +/g, ' ')
  const shown = (text: string) => until(async () => (await members()).includes(text), { why: members })
  await routed(n1, 'plain', 'warped', 'tailed', 'near')
  await shown('n2 public_ipv4 passing')
  const first = await members()
  t.match(first, 'n2 public_ipv6 passing fd00::2 set by node.public_ipv6')
  t.match(first, 'n2 network:vpn critical - missing0 is missing, down or without an address')

  tailscale.status = WITHOUT_CONTROL_PLANE
  await until(async () => /coordination server/.test(await members()))
  warp.answer = trace('off')
  await routed(n1, 'plain', 'tailed', 'near')
  warp.answer = trace('plus')
  tailscale.status = tailscaleStatus({}, { KeyExpiry: '2020-01-02T00:00:00Z' })
  await routed(n1, 'plain', 'warped', 'near')
  t.match(
    await members(),
    'n2 tailscale critical - its key has expired: run tailscale up (key valid until 2020-01-02)',
  )

  const skip = /n2 public_ipv4 passing \S+ on /.test(first) && 'this machine has a public address'
  await t.test('the address outlasts a restart without echo services', { skip }, async (t) => {
    for (const echo of echoes) echo.answer = '192.168.1.5'
    t.has(await n2.stop(), { code: 0 })
    n2.start()
    await shown('n2 public_ipv4 warning 203.0.113.7 last known address')
    await routed(n1, 'plain', 'warped', 'near')
  })
})
