import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { Cluster } from '../cluster.ts'
import { type Finished, runCommand, startCommand } from '../command.ts'
import { RealEngine } from '../docker/engine.ts'
import { Internet, type Place } from '../nat/topology.ts'

/** Answers the names below `example` with the address at which it listens, and denies all others. */
const NAME_SERVER = `const { decode, encode } = require('dns-packet'), data = process.argv[1]
const socket = require('node:dgram').createSocket('udp4', (message, { port, address }) => {
  const { id, questions, questions: [{ name, type }] } = decode(message), exists = name.endsWith('.example')
  const answers = exists && type === 'A' ? [{ name, type, data }] : []
  socket.send(encode({ id, type: 'response', flags: exists ? 128 : 131, questions, answers }), port, address)
}).bind(53, data)`

/** A network namespace with an engine and an agent. */
export class EngineHost {
  readonly place: Place
  readonly engine: RealEngine
  readonly agent: AgentProcess
  readonly #cluster: Cluster

  constructor(cluster: Cluster, place: Place, engine: RealEngine, agent: AgentProcess) {
    this.#cluster = cluster
    this.place = place
    this.engine = engine
    this.agent = agent
  }

  /** Runs `constellation`, and returns all that it has printed. @throws Error if it fails */
  async cli(...args: readonly string[]): Promise<string> {
    const env = { CONSTELLATION_HTTP_ADDR: `unix://${this.agent.dataDir}.sock` }
    return printed(await runCommand(this.#cluster.program, args, { env, timeoutMs: 300_000 }))
  }

  deploy(name: string, compose: string, ...flags: readonly string[]): Promise<string> {
    const folder = join(this.#cluster.folder, name)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'compose.yaml'), compose)
    return this.cli('deploy', folder, ...flags)
  }

  async docker(...args: readonly string[]): Promise<string> {
    return printed(
      await runCommand('docker', ['-H', `unix://${this.engine.socket}`, ...args], { timeoutMs: 60_000 }),
    )
  }

  /** Runs a script in a container of a service. @throws Error if it fails */
  async inside(service: string, script: string): Promise<string> {
    const [id = ''] = (await this.docker('ps', '-qf', `label=com.docker.compose.service=${service}`)).split(
      '\n',
    )
    return this.docker('exec', id, 'sh', '-c', script)
  }

  /** Returns the addresses that a service gets for a name, sorted. */
  async resolve(service: string, name: string): Promise<string[]> {
    const said = await this.inside(service, `nslookup -type=a ${name}. || true`)
    return [...said.matchAll(/^Address: ([\d.]+)$/gm)].map(([, address = '']) => address).sort()
  }
}

/** Starts a server `n1`, and `n2` and `n3` behind a NAT each. `n1` and `n2` share a zone. The engines use the first name server. */
export async function startHosts(
  t: Test,
): Promise<{ hosts: [EngineHost, EngineHost, EngineHost]; nameServers: string[]; program: string }> {
  const internet = new Internet()
  t.teardown(() => internet.close())
  const nameServers: string[] = []
  for (const {
    ip,
    launcher: [enter = '', ...words],
  } of [await internet.server(), await internet.server()]) {
    const server = startCommand(enter, [...words, process.execPath, '-e', NAME_SERVER, ip], {
      timeoutMs: 900_000,
      cwd: import.meta.dirname,
    })
    t.teardown(() => server.signal('SIGKILL'))
    nameServers.push(ip)
  }
  const server = await internet.server()
  const places = [server, await (await internet.home()).host(), await (await internet.home()).host()]
  const engines = places.map(
    ({ launcher }) => new RealEngine('docker', [`--dns=${nameServers[0]}`], launcher),
  )
  t.teardown(() => Promise.all(engines.map((engine) => engine.close())))
  await Promise.all(engines.map((engine) => engine.start().then(() => engine.load())))
  const cluster = await Cluster.create(t)
  // The scenario imitates an upgrade, which must not affect the executable of other tests.
  const program = join(cluster.folder, 'constellation')
  copyFileSync(cluster.program, program)
  const hosts: EngineHost[] = []
  for (const [at, place] of places.entries()) {
    const [name, engine] = [`n${at + 1}`, engines[at] as RealEngine]
    await place.shell('iptables -P FORWARD DROP')
    const env = {
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      CONSTELLATION_MESH_BEHIND_NAT: String(place !== server),
      CONSTELLATION_NODE_META: `zone=${at < 2 ? 'a' : 'b'}`,
      ...engine.projectsEnv(join(cluster.folder, `${name}-projects`)),
    }
    const joining = place === server ? { bootstrapExpect: 1 } : { join: [`${server.ip}:7946`] }
    const agent = await cluster.add(name, {
      env,
      program,
      launcher: place.launcher,
      args: ['--mesh', `${place.ip}:${7946 + at}`],
      ...joining,
    })
    agent.start()
    hosts.push(new EngineHost(cluster, place, engine, agent))
  }
  const all = hosts as [EngineHost, EngineHost, EngineHost]
  await until(async () => JSON.parse(await all[0].cli('projects', '--json')).hosts.length === 3, {
    within: 90_000,
  })
  return { hosts: all, nameServers, program }
}

function printed({ code, out, err }: Finished): string {
  if (code !== 0) throw new Error(`exit code ${code}: ${out}${err}`)
  return (out + err).trim()
}
