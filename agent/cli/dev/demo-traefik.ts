import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import { httpRequest } from '../../../runtime/http-request.ts'
import { outputOf } from '../../../runtime/program.ts'
import { pause } from '../../../runtime/wait.ts'
import type { NodeProcess } from './node-process.ts'

const USUAL_PORT = 8080
const START_MS_MAX = 15_000
const POLL_MS = 100
/** The pipe on its standard input closes however this process ends, and the shell then ends Traefik. */
const UNTIL_INPUT_ENDS = 'exec 3<&0; (read -r _ <&3; kill -9 0) & exec traefik "$@"'

/** The `traefik` of the PATH in front of the demo service. */
export class DemoTraefik {
  /** Where visitors reach the demo service. */
  readonly url: string
  readonly logFile: string
  readonly #relay: Server
  readonly #child: ChildProcess
  readonly #exited: Promise<unknown>

  private constructor(port: number, configFile: string, logFile: string, relay: Server) {
    this.url = `http://127.0.0.1:${port}/`
    this.logFile = logFile
    this.#relay = relay
    const log = openSync(logFile, 'a', 0o600)
    this.#child = spawn('sh', ['-c', UNTIL_INPUT_ENDS, 'sh', `--configFile=${configFile}`], {
      stdio: ['pipe', log, log],
      detached: true,
    })
    closeSync(log)
    this.#child.stdin?.on('error', () => {})
    this.#exited = once(this.#child, 'exit').catch(() => {})
  }

  /** Starts it, with its configuration and its log in `folder`. Null if the PATH has no Traefik. */
  static async start(nodes: readonly NodeProcess[], folder: string): Promise<DemoTraefik | null> {
    if ((await outputOf('traefik', 'version')) === '') return null
    const relay = await listening(relayTo(nodes), 0)
    const port = await freePort()
    const configFile = join(folder, 'traefik.yml')
    await replaceFile(configFile, staticConfiguration(port, portOf(relay)))
    return new DemoTraefik(port, configFile, join(folder, 'traefik.log'), relay)
  }

  /** Waits until the demo service answers at `url`. False if Traefik ended, took too long, or `stop` was aborted. */
  async serves(stop: AbortSignal): Promise<boolean> {
    const signal = AbortSignal.any([stop, AbortSignal.timeout(START_MS_MAX)])
    while (!signal.aborted && this.#child.exitCode === null) {
      const answer = await httpRequest(this.url, { bytesMax: 1024, signal }).catch(() => null)
      if (answer?.status === 200) return true
      await pause(POLL_MS, signal)
    }
    return false
  }

  async stop(): Promise<void> {
    this.#child.stdin?.end()
    await this.#exited
    this.#relay.close()
  }
}

/** On real hosts each Traefik polls its own agent. This one stands for all of them, so it polls the first agent that lives. */
function relayTo(nodes: readonly NodeProcess[]): Server {
  return createServer((poller) => {
    const node = nodes.find(({ running }) => running)
    if (node === undefined) poller.destroy()
    else pipeline(poller, connect(node.plan.httpPort, '127.0.0.1'), poller, () => {})
  }).unref()
}

function staticConfiguration(port: number, agentPort: number): string {
  return `global: { checkNewVersion: false, sendAnonymousUsage: false }
entryPoints:
  web: { address: "127.0.0.1:${port}" }
providers:
  providersThrottleDuration: 50ms
  http:
    endpoint: "http://127.0.0.1:${agentPort}/api/v1/traefik?wait=4s"
    pollInterval: 50ms
    pollTimeout: 10s
`
}

async function freePort(): Promise<number> {
  const server = await listening(createServer(), USUAL_PORT).catch(() => listening(createServer(), 0))
  const port = portOf(server)
  await once(server.close(), 'close')
  return port
}

async function listening(server: Server, port: number): Promise<Server> {
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return server
}

function portOf(server: Server): number {
  return (server.address() as AddressInfo).port
}
