import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { stringify } from 'yaml'
import { staticConfig } from '../../agent/features/traefik/setup/static-config.ts'
import { generateClusterKey } from '../../discovery/mesh/handshake/cluster-key.ts'
import type { Certificate } from '../../providers/certificates/certificate.ts'
import { AgentProcess } from '../../test/real/agent-process.ts'
import { runCli } from '../../test/real/cli.ts'
import { ask } from '../../test/real/http.ts'
import { lastPoll, register } from '../../test/real/polls/site.ts'
import { until } from '../../test/until.ts'

const PORTS = { http: 8500, mesh: 7946, dns: 8600 }
const APP_PORT = 8080
const READY_MS = 120_000

/** Certificates with their keys, and the root that they lead to. All in PEM. */
interface Issued {
  readonly root: string
  readonly issued: readonly {
    readonly chain: string
    readonly key: string
    readonly certificate: Certificate
  }[]
}

/** Two agents on 127.0.NUMBER.x. The first has the services, and the second a Traefik that is configured as the managed one. */
export class TraefikSite {
  readonly #folder: string
  readonly #source: AgentProcess
  readonly #polled: AgentProcess
  #traefik: ChildProcess | null = null
  #tlsLabel = 'tls=true'
  #changes = 0

  constructor(number: number, folder: string, program: string) {
    this.#folder = join(folder, String(number))
    mkdirSync(this.#folder)
    const keyFile = join(this.#folder, 'cluster.key')
    writeFileSync(keyFile, `${generateClusterKey()}\n`, { mode: 0o600 })
    const agent = (own: number, other: number, env: Record<string, string>) =>
      new AgentProcess({
        name: `n${own}`,
        program,
        host: `127.0.${number}.${own}`,
        ports: PORTS,
        dataDir: join(this.#folder, `n${own}`),
        logFile: join(this.#folder, `n${own}.log`),
        args: [
          ...['--join', `127.0.${number}.${other}:${PORTS.mesh}`],
          ...['--bootstrap-expect', '2', '--cluster-key-file', keyFile],
        ],
        // Nothing listens there, and no renewal is due.
        env: { CONSTELLATION_CERTIFICATES_DIRECTORY: 'https://127.0.0.1:1/directory', ...env },
      })
    this.#source = agent(1, 2, {})
    this.#polled = agent(2, 1, { CONSTELLATION_LB_CHECK: `127.0.${number}.2:443` })
  }

  /** Starts the agents, an application and Traefik, and waits until a route answers. */
  async start(): Promise<void> {
    const agents = [this.#source, this.#polled]
    for (const agent of agents) agent.start()
    for (const agent of agents) await until(async () => (await agent.status()).ready, { within: READY_MS })
    createServer((_request, response) => response.end()).listen(APP_PORT, this.#source.host)
    const { host, dataDir } = this.#polled
    const certificatesSecret = readFileSync(join(dataDir, 'certificates.secret'), 'utf8').trim()
    const managed = stringify(
      staticConfig({ origin: `http://${host}:${PORTS.http}`, secret: 'none', certificatesSecret }),
    )
    const file = join(this.#folder, 'traefik.yml')
    writeFileSync(file, managed.replace(/address: [\d.]*:/g, `address: ${host}:`))
    this.#traefik = spawn('traefik', ['--configFile', file], { stdio: 'ignore' })
    await this.changeRoute()
  }

  /** Imports certificates, turns ordering on, and waits until Traefik serves the last one. @throws Error if the import fails */
  async import({ root, issued }: Issued): Promise<void> {
    const base64 = (text: string): string => Buffer.from(text).toString('base64')
    const Certificates = issued.map(({ chain, key, certificate }) => ({
      domain: { main: certificate.names[0] },
      certificate: base64(chain),
      key: base64(key),
    }))
    const file = join(this.#folder, 'acme.json')
    writeFileSync(file, JSON.stringify({ resolver: { Certificates } }))
    for (const args of [
      ['certificates', 'import', file],
      ['settings', 'set', 'certificates.email', 'you@example.com'],
    ]) {
      const { code, err } = await runCli(this.#source, args)
      if (code !== 0) throw new Error(err)
    }
    this.#tlsLabel = 'tls.certresolver=constellation'
    const servername = issued.at(-1)?.certificate.names[0] ?? ''
    const verifies = async (): Promise<boolean> => {
      const socket = connect({ host: this.#polled.host, port: 443, servername, ca: root })
      await once(socket, 'secureConnect').finally(() => socket.destroy())
      return true
    }
    await until(verifies, { within: READY_MS, why: `Traefik serves ${servername}` })
  }

  /** Registers a service with a TLS router for each name. */
  async addRoutes(names: readonly string[]): Promise<void> {
    for (const [i, name] of names.entries()) await this.#route(`s${i}`, name, this.#tlsLabel)
  }

  /** Gives a route another name. Answers the milliseconds until Traefik serves that. */
  async changeRoute(): Promise<number> {
    const name = `changed-${++this.#changes}.example.com`
    const from = performance.now()
    const registered = this.#route('changed', name)
    const visit = () => ask(80, '/', { host: this.#polled.host, headers: { host: name } })
    await until(async () => (await visit()).status === 200, {
      within: READY_MS,
      why: `Traefik serves ${name}`,
    })
    const ms = performance.now() - from
    await registered
    return ms
  }

  /** The size of the last document that Traefik got. */
  async documentBytes(): Promise<number> {
    return (await lastPoll(this.#polled))?.bytes ?? 0
  }

  kill(): void {
    this.#traefik?.kill('SIGKILL')
    for (const agent of [this.#source, this.#polled]) agent.signal('SIGKILL')
  }

  #route(service: string, name: string, ...more: readonly string[]): Promise<void> {
    const labels = [`rule=Host(\`${name}\`)`, ...more].map(
      (each) => `traefik.http.routers.${service}.${each}`,
    )
    return register(this.#source, service, APP_PORT, { Tags: ['traefik.enable=true', ...labels] })
  }
}
