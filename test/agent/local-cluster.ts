import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Agent } from '../../agent/agent.ts'
import { loadConfig } from '../../agent/config/load.ts'
import type { Config } from '../../agent/config/types.ts'
import type { Feature } from '../../agent/contract/feature.ts'
import { tablesOf } from '../../agent/contract/tables.ts'
import { FEATURES } from '../../agent/features/all.ts'
import { createLogger } from '../../agent/telemetry/log.ts'
import { LogFeed } from '../../agent/telemetry/log-feed.ts'
import { generateClusterKey } from '../../discovery/mesh/handshake/cluster-key.ts'
import { type HttpResponse, httpRequest } from '../../runtime/http-request.ts'
import { reservePorts } from '../real/ports.ts'
import { until } from '../until.ts'
import { runInProcess } from './cli/run.ts'

/** A whole agent in this process, as if on a host of its own. */
export class LocalNode {
  readonly config: Config
  readonly address: string
  readonly #features: readonly Feature[]
  #agent: Agent | null = null
  #boots = 0

  constructor(config: Config, features = FEATURES) {
    this.#features = features
    this.config = config
    this.address = `127.0.0.1:${config.http.listen.port}`
  }

  /** The environment of a shell on its host. */
  get env(): Record<string, string> {
    const { PATH = '' } = process.env
    return { PATH, BOOT_ID: `${this.config.node.name}.${this.#boots}`, CONSTELLATION_HTTP_ADDR: this.address }
  }

  /** Starts the agent, by default in a new boot of its host. */
  async start({ boots = true } = {}): Promise<void> {
    if (boots) this.#boots++
    const logFeed = new LogFeed()
    const log = createLogger({ ...this.config.log, feed: logFeed }, { write() {} })
    const unexpected = (error?: Error): never => {
      throw error ?? new Error('no test asks for this')
    }
    this.#agent = new Agent(this.config, {
      log,
      logFeed,
      features: this.#features,
      onFatal: unexpected,
      onLeave: unexpected,
      onReload: unexpected,
    })
    process.env.BOOT_ID = this.env.BOOT_ID
    await this.#agent.start().finally(() => delete process.env.BOOT_ID)
  }

  async stop(): Promise<void> {
    await this.#agent?.stop()
  }

  /** Runs a command line on its host. */
  run(...args: string[]): ReturnType<typeof runInProcess> {
    return runInProcess(args, { env: this.env, features: this.#features })
  }

  ask(path: string, options: Partial<Parameters<typeof httpRequest>[1]> = {}): Promise<HttpResponse> {
    return httpRequest(`http://${this.address}${path}`, { timeoutMs: 30_000, bytesMax: 1 << 26, ...options })
  }

  /** @throws Error unless the answer is 200 */
  async put(path: string, body: unknown = {}): Promise<void> {
    const answer = await this.ask(path, { method: 'PUT', body: JSON.stringify(body) })
    if (answer.status !== 200) throw new Error(`${path}: ${answer.text}`)
  }
}

/** Founds a cluster of these nodes, which ends with the test. `settings` are further sections of their configuration, or derive those from the usual ones. */
export async function localCluster<Name extends string>(
  t: Test,
  names: readonly Name[],
  settings: object | ((own: object) => object) = {},
  features = FEATURES,
): Promise<Record<Name, LocalNode> & { readonly folder: string }> {
  const folder = mkdtempSync(join(tmpdir(), 'cst-local-'))
  const ports = reservePorts()
  const nodes: LocalNode[] = []
  t.teardown(async () => {
    await Promise.all(nodes.map((node) => node.stop()))
    ports.release()
    rmSync(folder, { recursive: true })
  })
  const address = async (): Promise<string> => `127.0.0.1:${await ports.next()}`
  const meshes: string[] = []
  for (const _ of names) meshes.push(await address())
  const keyFile = join(folder, 'cluster.key')
  writeFileSync(keyFile, generateClusterKey(), { mode: 0o600 })
  for (const [i, hostname] of names.entries()) {
    const file = join(folder, `${hostname}.yaml`)
    const own = {
      data_dir: join(folder, hostname),
      cluster: { key_file: keyFile, join: meshes.slice(0, i), bootstrap_expect: names.length },
      mesh: { listen: meshes[i] },
      http: { listen: await address() },
      dns: { listen: '127.0.0.1:0' },
    }
    writeFileSync(
      file,
      JSON.stringify({ ...own, ...(typeof settings === 'function' ? settings(own) : settings) }),
    )
    const node = new LocalNode(
      loadConfig({ file, flags: {}, tables: tablesOf(features), env: {}, hostname }),
      features,
    )
    nodes.push(node)
    await node.start()
  }
  for (const node of nodes) await until(async () => (await node.ask('/readyz')).status === 200)
  const byName = Object.fromEntries(nodes.map((node) => [node.config.node.name, node]))
  return { ...(byName as Record<Name, LocalNode>), folder }
}
