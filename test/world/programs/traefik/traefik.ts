import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Process } from '../../kernel/process.ts'
import type { Image } from '../docker/image.ts'
import { parseStatic, type Routes, type StaticConfig } from './configuration.ts'
import { openEntryPoint } from './entry-point.ts'
import { answer, type Request, type Response, refuse } from './exchange.ts'
import { Metrics } from './metrics.ts'
import { pollProvider } from './provider.ts'
import { Routers } from './routers.ts'
import { Transport } from './transport.ts'

const START_MS = 300
/** The product looks here for the options of entry points. The release of the contract has none for the aliases of headers. */
const HELP = 'Flags:\n    --entrypoints.<name>.address  (Default: "")\n'

/** The official image of Traefik. */
export const TRAEFIK = {
  programs: { '/usr/local/bin/traefik': runTraefik },
  config: { Cmd: ['traefik'], ExposedPorts: { '80/tcp': {} } },
} satisfies Image

/** The program `traefik`, which takes `--help` or `--configFile=PATH`. */
export async function runTraefik(args: readonly string[], process: Process): Promise<number> {
  const line = args.join(' ')
  const log = (text: string): void => void process.stdout.write(`${text}\n`)
  if (line === '--help') {
    log(HELP)
    return 0
  }
  const [, file = '/etc/traefik/traefik.yml'] = /^(?:--configFile=(\S+))?$/.exec(line) ?? refuse(line)
  await sleep(START_MS)
  return await new Traefik(parseStatic(await readFile(file, 'utf8')), log).run(process)
}

class Traefik {
  readonly #config: StaticConfig
  readonly #log: (line: string) => void
  readonly #metrics: Metrics
  readonly #transports = new Map<string, Transport>()
  #routers: Routers
  #replaced = new AbortController()
  #isEnding = false

  constructor(config: StaticConfig, log: (line: string) => void) {
    this.#config = config
    this.#log = log
    this.#metrics = new Metrics(config)
    this.#routers = this.#build({})
  }

  async run(process: Process): Promise<number> {
    const terminated = once(process.handlers, 'SIGTERM')
    const opening = Object.entries(this.#config.entryPoints ?? {}).map(([name, entryPoint]) =>
      openEntryPoint(entryPoint, (request) => this.#handle(name, request)),
    )
    const closers = await Promise.all(opening).catch((error) =>
      this.#log(`ERR Command error: ${error.message}`),
    )
    if (!closers) return 1
    const apply = (routes: Routes): void => {
      this.#routers = this.#build(routes)
    }
    pollProvider(this.#config, apply, this.#log).catch((error) => process.host.world.fail(error))
    await terminated
    this.#isEnding = true
    await Promise.all(closers.map((close) => close()))
    return 0
  }

  #build(routes: Routes): Routers {
    this.#replaced.abort()
    this.#replaced = new AbortController()
    const routers = new Routers(this.#config, routes, {
      metrics: this.#metrics,
      transportOf: (name, config) =>
        this.#transports.getOrInsertComputed(JSON.stringify([name, config]), () => new Transport(config)),
      replaced: this.#replaced.signal,
    })
    for (const mistake of routers.mistakes) this.#log(`ERR ${mistake}`)
    return routers
  }

  async #handle(entryPoint: string, request: Request): Promise<Response> {
    const { ping, metrics } = this.#config
    if (entryPoint === ping?.entryPoint && request.path.startsWith('/ping'))
      return answer(this.#isEnding ? 503 : 200)
    if (entryPoint === metrics?.prometheus?.entryPoint && request.path.startsWith('/metrics'))
      return answer(
        200,
        this.#metrics.scrape((subject) => this.#routers.has(subject)),
      )
    return await this.#routers.handle(entryPoint, request)
  }
}
