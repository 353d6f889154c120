import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { Test } from 'tap'
import type { Finding } from '../../../agent/findings/finding.ts'
import type { Poll } from '../../../providers/traefik/polls/polls.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import type { Cluster } from '../cluster.ts'
import { ask } from '../http.ts'

/** Why the tests with Traefik are skipped; false if they run. */
export const NO_TRAEFIK =
  spawnSync('sh', ['-c', 'command -v traefik']).status !== 0 && 'traefik is not installed'

interface Polling {
  /** Default `?wait=4s`. */
  readonly query?: string
  /** Default 50ms. */
  readonly interval?: string
  readonly token?: string
  /** The host and port of the agent, if Traefik is to ask somewhere else. */
  readonly at?: string
  /** The Host header of its polls. */
  readonly host?: string
  readonly headers?: Readonly<Record<string, string>>
  /** Further flags, which replace the usual ones. */
  readonly flags?: readonly string[]
}

/** The real Traefik of one host. It ends with the test. */
export class Traefik {
  readonly port: number
  #child: ChildProcess | null = null

  constructor(t: Test, port: number) {
    this.port = port
    t.teardown(() => this.kill())
  }

  /** Ends the running one, starts another, and waits until its port answers. */
  async start(
    agent: AgentProcess,
    { query = '?wait=4s', interval = '50ms', token, at, host, headers = {}, flags = [] }: Polling = {},
  ): Promise<void> {
    await this.kill()
    this.#child = spawn(
      'traefik',
      [
        '--global.checkNewVersion=false',
        '--global.sendAnonymousUsage=false',
        `--entryPoints.web.address=127.0.0.1:${this.port}`,
        `--providers.http.endpoint=http://${at ?? `127.0.0.1:${agent.ports.http}`}/api/v1/traefik${query}`,
        `--providers.http.pollInterval=${interval}`,
        '--providers.providersThrottleDuration=50ms',
        ...(host === undefined ? [] : [`--providers.http.headers.Host=${host}`]),
        ...Object.entries(headers).map(([name, value]) => `--providers.http.headers.${name}=${value}`),
        ...(token === undefined ? [] : [`--providers.http.headers.Authorization=Bearer ${token}`]),
        ...flags,
      ],
      { stdio: 'ignore', timeout: 300_000, killSignal: 'SIGKILL' },
    )
    await until(() => this.visit('nothing'))
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
  }

  async kill(): Promise<void> {
    const child = this.#child
    this.#child = null
    if (child?.kill('SIGKILL')) await once(child, 'exit')
  }

  /** The status that a visitor of this service gets. */
  async visit(service: string): Promise<number> {
    return (await ask(this.port, '/', { headers: { host: service } })).status
  }

  /** Waits until a visitor of this service gets 200. */
  async serves(service: string): Promise<void> {
    await until(async () => (await this.visit(service)) === 200, { why: `Traefik serves ${service}` })
  }
}

/** Starts an application that answers 200, and returns its port. */
export async function startApp(t: Test, cluster: Cluster): Promise<number> {
  const port = await cluster.freePort()
  const server = createServer((_request, response) => response.end('hello')).listen(port, '127.0.0.1')
  t.teardown(() => void server.close().closeAllConnections())
  await once(server, 'listening')
  return port
}

/** Registers a service whose host name is its name. */
export async function register(
  agent: AgentProcess,
  name: string,
  port: number,
  more: object = {},
): Promise<void> {
  const body = JSON.stringify({ Name: name, Port: port, Tags: ['traefik.enable=true'], ...more })
  const { status, text } = await agent.ask('/v1/agent/service/register', { method: 'PUT', body })
  if (status !== 200) throw new Error(text)
}

/** The last poll of Traefik at this agent. */
export async function lastPoll(agent: AgentProcess): Promise<Poll | undefined> {
  const { traefik } = await agent.json<{ traefik: { polls: Poll[] } }>('/api/v1/status')
  return traefik.polls.find(({ userAgent }) => userAgent !== '')
}

/** What this agent finds wrong with Traefik and the entry points of the cluster. */
export async function findingsOf(agent: AgentProcess): Promise<readonly Finding[]> {
  const { findings } = await agent.json<{ findings: Finding[] }>('/api/v1/findings')
  return findings.filter(({ check }) => check === 'traefik' || check === 'entry')
}
