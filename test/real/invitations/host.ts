import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { type Running, startCommand } from '../command.ts'
import { executable } from '../executable.ts'
import type { PortBlock } from '../ports.ts'

type Finished = Awaited<ReturnType<typeof runInProcess>>

/** An installation in a folder, with ports of its own on loopback. Commands run in this process, the agent in its own. */
export class Host {
  readonly folder: string
  readonly file: string
  readonly http: string
  agent: Running | null = null

  private constructor(folder: string, http: string) {
    this.folder = folder
    this.file = join(folder, 'constellation.yaml')
    this.http = http
  }

  static async create(base: string, name: string, ports: PortBlock): Promise<Host> {
    const address = async (): Promise<string> => `127.0.0.1:${await ports.next()}`
    const host = new Host(join(base, name), await address())
    mkdirSync(host.folder)
    const lines = [
      '# Mine.',
      `node: { name: ${name} }`,
      'cluster:',
      'data_dir: data',
      `mesh: { listen: "${await address()}" }`,
      `http: { listen: "${host.http}" }`,
      'dns: { listen: "127.0.0.1:0" }',
      'log: { level: debug }',
    ]
    writeFileSync(host.file, `${lines.join('\n')}\n`)
    return host
  }

  /** Runs `init`, `join` or `invite`. */
  run(...args: readonly string[]): Promise<Finished> {
    return runInProcess([...args, '--config', this.file])
  }

  /** Runs a command that speaks HTTP. */
  client(...args: readonly string[]): Promise<Finished> {
    return runInProcess([...args, '--http-addr', this.http])
  }

  async invite(...flags: readonly string[]): Promise<string> {
    const { out, err } = await this.run('invite', '--json', ...flags)
    if (out === '') throw new Error(err)
    return JSON.parse(out).token
  }

  /** Starts the agent and waits until it is ready. */
  async start(): Promise<void> {
    const agent = startCommand(await executable(), ['agent', '--config', this.file], { timeoutMs: 240_000 })
    this.agent = agent
    await until(async () => (await fetch(`http://${this.http}/readyz`)).ok, {
      why: () => this.log().slice(-3000),
    })
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.agent?.signal(signal)
    await this.agent?.ended
  }

  log(): string {
    return `${this.agent?.out()}${this.agent?.err()}`
  }

  read(path: string): string {
    return readFileSync(join(this.folder, path), 'utf8')
  }

  /** The configuration and the names of all files. */
  footprint(): readonly string[] {
    return [
      this.read('constellation.yaml'),
      ...readdirSync(this.folder, { recursive: true, encoding: 'utf8' }),
    ]
  }
}
