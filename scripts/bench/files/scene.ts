import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { ask, askJson } from '../../../test/real/http.ts'
import { WITH_PARENT } from '../crowd.ts'
import { cpuSeconds } from '../process-cost.ts'
import { Cluster } from '../stores/cluster.ts'
import { ours, type Seat } from '../stores/programs.ts'

const REST = { lookMs: 300, cpuSeconds: 0.03, looksMax: 200 }

/** A program that has been started. */
export interface Run {
  readonly child: ChildProcess
  /** Its output. It rejects with that unless the exit code is 0. */
  readonly ended: Promise<string>
}

/** Three agents. Commands go to one follower, and `files sync` runs on the other, so neither is spared a trip to the leader. */
export class Scene implements AsyncDisposable {
  readonly cluster: Cluster
  /** Bytes of the HTTP API in both directions, of the commands that were started as `counted`. */
  apiBytes = 0
  readonly #executable: string
  readonly #children = new Set<ChildProcess>()
  readonly #relays: Server[] = []
  #seats: readonly Seat[] = []

  constructor(executable: string) {
    this.#executable = executable
    const program = ours(executable)
    this.cluster = new Cluster({
      ...program,
      command: (seat, all, folder) => [
        ...['env', `CONSTELLATION_HTTP_SOCKET=${this.#socketOf(seat, false)}`],
        ...program.command(seat, all, folder),
      ],
    })
  }

  /** The agents: that of the commands, that of `files sync`, and the leader. */
  get seats(): { readonly sender: Seat; readonly receiver: Seat; readonly leader: Seat } {
    const [sender, receiver, leader] = this.#seats
    if (!sender || !receiver || !leader) throw new Error('the scene has not started')
    return { sender, receiver, leader }
  }

  async start(): Promise<void> {
    await this.cluster.found()
    const { leader } = await this.cluster.roles()
    this.#seats = [...this.cluster.seats.filter((seat) => seat !== leader), leader]
    for (const seat of this.#seats) await this.#relay(seat)
  }

  path(...names: readonly string[]): string {
    return join(this.cluster.folder, ...names)
  }

  /** Starts a program that ends with this one at the latest. */
  run(command: readonly string[]): Run {
    const [program = '', ...args] = [...WITH_PARENT, ...command]
    const env = { PATH: process.env.PATH, HOME: this.cluster.folder, LC_ALL: 'C' }
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] })
    this.#children.add(child)
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
    const ended = once(child, 'close').then(([code]) => {
      this.#children.delete(child)
      if (code !== 0 && !child.killed) throw new Error(`${command.join(' ')} failed:\n${output}`)
      return output
    })
    return { child, ended }
  }

  /** Starts `constellation files …` for one agent. */
  files(seat: Seat, args: readonly string[], { counted = true } = {}): Run {
    return this.run([
      this.#executable,
      'files',
      ...args,
      '--http-addr',
      `unix://${this.#socketOf(seat, counted)}`,
    ])
  }

  /**
   * Bytes between the receiver and the other agents in both directions, with those of Raft and gossip. The system counts the
   * connections that last. That of a transfer has closed by now, so the agent counts it, without the bytes of TLS.
   */
  async meshBytes(): Promise<number> {
    const { receiver } = this.seats
    const sockets = execFileSync('ss', ['-HtinpO', 'state', 'established'], { encoding: 'utf8' }).split('\n')
    const isMesh = (line: string): boolean =>
      line.includes(`pid=${this.cluster.pid(receiver)},`) && !line.includes(`:${receiver.port} `)
    const lasting = sumOf(sockets.filter(isMesh).join('\n'), / bytes_(?:sent|received):(\d+)/g)
    const { text } = await ask(receiver.port, '/metrics')
    return lasting + sumOf(text, /^constellation_files_(?:sent|received)_bytes_total\S* (\d+)/gm)
  }

  /** The highest term of Raft that an agent knows. */
  async term(): Promise<number> {
    const asked = this.#seats.map(({ port }) => askJson<{ term: number }>(port, '/api/v1/status'))
    return Math.max(...(await Promise.all(asked)).map(({ term }) => term))
  }

  /** CPU time of the agents and of the programs that still run. */
  cpuSeconds(): number {
    const running = [...this.#children].filter(({ exitCode, killed }) => exitCode === null && !killed)
    return running.reduce((sum, { pid = 0 }) => sum + cpuSeconds(pid), this.cluster.cpuSeconds())
  }

  /** Waits up to a minute for work in the background to end, so that it does not slow the next turn. */
  async rest(): Promise<void> {
    for (let i = 0; i < REST.looksMax; i++) {
      const before = this.cpuSeconds()
      await delay(REST.lookMs)
      if (this.cpuSeconds() - before <= REST.cpuSeconds) return
    }
    process.stderr.write('the agents or `files sync` do not come to rest\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#children].map((child) => child.kill('SIGKILL') && once(child, 'exit')))
    for (const relay of this.#relays) relay.close()
    await this.cluster[Symbol.asyncDispose]()
  }

  #socketOf({ name }: Seat, counted: boolean): string {
    return this.path(`${name}${counted ? '-counted' : ''}.sock`)
  }

  /** The system counts no bytes of a unix socket. */
  async #relay(seat: Seat): Promise<void> {
    const relay = createServer((client) => {
      const agent = connect(this.#socketOf(seat, false))
      for (const [from, to] of [
        [client, agent],
        [agent, client],
      ] as const) {
        from.on('data', (chunk) => (this.apiBytes += chunk.length))
        from.on('error', () => to.destroy()).pipe(to)
      }
    })
    this.#relays.push(relay)
    await once(relay.listen(this.#socketOf(seat, true)), 'listening')
  }
}

/** Resolves as soon as `isThere`, which is asked every 2 ms. @throws what `run` fails with, or after ten minutes */
export async function arrival(isThere: () => boolean, run: Run): Promise<void> {
  let failure: unknown
  run.ended.catch((error) => (failure = error))
  for (const deadline = performance.now() + 600_000; !isThere(); await delay(2)) {
    if (failure !== undefined) throw failure
    if (performance.now() > deadline) throw new Error(`nothing arrived of ${run.child.spawnargs.join(' ')}`)
  }
}

/** The sum of the numbers that the first group of a global pattern finds. */
export function sumOf(text: string, pattern: RegExp): number {
  return text.matchAll(pattern).reduce((sum, [, digits]) => sum + Number(digits), 0)
}
