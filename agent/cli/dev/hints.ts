import { cell, renderTable } from '../table.ts'
import type { DevInvocation } from './invocation.ts'
import type { NodeProcess } from './node-process.ts'

/** A development cluster that is ready. */
export interface DevCluster {
  readonly nodes: readonly NodeProcess[]
  /** Roles by node name. */
  readonly roles: ReadonlyMap<string, unknown>
  /** Null without the demo service. `url` is where Traefik serves it, and null without a Traefik. */
  readonly demo: { readonly url: string | null } | null
  /** The unix socket of the first node, if it has one. */
  readonly socket: string | null
}

/** The table of the nodes, and what to try with them. */
export function hints(
  { nodes, roles, demo, socket }: DevCluster,
  { program }: DevInvocation,
): readonly string[] {
  const rows = nodes.map(({ plan, pid }) => [
    plan.name,
    cell(roles.get(plan.name)),
    ...[plan.httpPort, plan.meshPort, plan.dnsPort].map(address),
    cell(pid),
  ])
  const leader = nodes.find((node) => roles.get(node.plan.name) === 'leader') ?? nodes[0]
  // The hints of the demo are worth repeating after the kill, so they name a node that survives it.
  const asked = demo === null || nodes.length === 1 ? nodes : nodes.filter((node) => node !== leader)
  const agent = (index: number): string => address(asked[index % asked.length]?.plan.httpPort ?? 0)
  const kill = `  kill -9 ${leader?.pid}   # ${leader?.plan.name}, the leader`
  return [
    '',
    ...renderTable(['NODE', 'ROLE', 'HTTP', 'MESH', 'DNS', 'PID'], rows, 'no nodes'),
    '',
    `Web UI: http://${agent(0)}/ui`,
    ...(demo === null
      ? [...plainHints(agent, program), `${kill}: another node takes over`]
      : [...demoHints(demo.url, agent(0), program), `${kill}, with its copy; then ask again`]),
    ...(socket === null ? [] : ['', `Where the manual says sudo, give --http-addr unix://${socket}`]),
    '',
    'Ctrl-C stops the cluster.',
  ]
}

function plainHints(agent: (index: number) => string, program: string): readonly string[] {
  return [
    '',
    'Try:',
    `  curl -X PUT -d hello http://${agent(0)}/v1/kv/greeting`,
    `  curl 'http://${agent(1)}/v1/kv/greeting?raw'`,
    `  curl -X PUT -d '{"Name":"web","Port":8080,"Tags":["traefik.enable=true","traefik.http.routers.web.rule=Host(\`web.localhost\`)"]}' http://${agent(0)}/v1/agent/service/register`,
    `  curl http://${agent(1)}/v1/health/service/web`,
    `  curl http://${agent(2)}/api/v1/traefik`,
    `  ${program} resolve web.service.constellation --http-addr ${agent(0)}`,
    `  ${program} members --http-addr ${agent(0)}`,
  ]
}

function demoHints(url: string | null, agent: string, program: string): readonly string[] {
  return [
    url === null
      ? 'The service "demo" has a copy on each node. With traefik on the PATH, you get one URL for all of them.'
      : `Demo:   ${url} leads through Traefik to a copy on each node, and answers while any of them lives.`,
    '',
    'Try:',
    ...(url === null ? [] : [`  while sleep 0.3; do curl ${url}; done`]),
    `  curl http://${agent}/api/v1/traefik`,
    `  ${program} resolve demo SRV --http-addr ${agent}`,
    `  ${program} status --http-addr ${agent}`,
  ]
}

function address(port: number): string {
  return `127.0.0.1:${port}`
}
