import { setTimeout as sleep } from 'node:timers/promises'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { msOf, type Routes, type ServiceConfig, type TransportConfig } from './configuration.ts'
import { answer, type Handler, Mistake, named, ownName, shuffled } from './exchange.ts'
import type { Metrics } from './metrics.ts'
import { withMiddlewares } from './middlewares.ts'
import type { Transport } from './transport.ts'

type Kinds = Required<ServiceConfig>

interface Service {
  readonly handle: Handler
  /** Only a service with a health check has it. */
  readonly isUp?: (() => boolean) | undefined
}

/** What services get from the Traefik that outlives them. */
export interface ServiceCollaborators {
  readonly metrics: Metrics
  /** Returns the transport with this name and configuration, which keeps its connections through a change of the routes. */
  readonly transportOf: (name: string, config: TransportConfig) => Transport
  /** It is aborted when other routes take the place of these. */
  readonly replaced: AbortSignal
}

const DEFAULT_TRANSPORT = { maxIdleConnsPerHost: 200 }

/** The services of one document. Each is built once, so that all its routers share its turns. */
export class Services {
  readonly #routes: Routes
  readonly #with: ServiceCollaborators
  /** Null while it is being built. */
  readonly #built = new Map<string, Service | null>()

  constructor(routes: Routes, collaborators: ServiceCollaborators) {
    this.#routes = routes
    this.#with = collaborators
  }

  /** Returns the service with this name. @throws Mistake */
  get(written: string): Service {
    if (written === 'noop@internal') return { handle: async () => answer(418, '') }
    const name = ownName(written)
    const known = this.#built.get(name)
    if (known === null) throw new Mistake(`the service "${name}" is broken, or contains itself`)
    if (known !== undefined) return known
    const { middlewares, ...kinds } = named(this.#routes.services, name)
    this.#built.set(name, null)
    const { handle, isUp } = this.#build(name, kinds)
    const service = { handle: withMiddlewares(this.#routes, middlewares, handle), isUp }
    this.#built.set(name, service)
    return service
  }

  #build(name: string, kinds: ServiceConfig): Service {
    if (Object.keys(kinds).length !== 1) throw new Mistake(`the service "${name}" has not exactly one kind`)
    if (kinds.weighted !== undefined) return this.#weighted(kinds.weighted)
    if (kinds.failover !== undefined) return this.#failover(kinds.failover)
    return this.#loadBalancer(name, kinds.loadBalancer ?? {})
  }

  #loadBalancer(name: string, config: Kinds['loadBalancer']): Service {
    const { servers = [], passHostHeader = true, serversTransport, healthCheck } = config
    const { metrics, transportOf } = this.#with
    const parts = servers.map(({ url = '', weight }) => {
      const server = new URL(url)
      const transport = serversTransport
        ? transportOf(ownName(serversTransport), named(this.#routes.serversTransports, serversTransport))
        : transportOf('default@internal', DEFAULT_TRANSPORT)
      const handle: Handler = (request) =>
        transport.send(
          server,
          passHostHeader ? request : { ...request, headers: { ...request.headers, host: server.host } },
        )
      return {
        weight,
        handle: metrics.counting({ service: `${name}@http` }, handle),
        isUp: healthCheck && this.#watch(server, healthCheck),
      }
    })
    return inTurns(parts, healthCheck !== undefined)
  }

  #weighted({ services = [], healthCheck }: Kinds['weighted']): Service {
    const parts = services.map(({ name = '', weight }) => {
      const service = this.get(name)
      return { weight, handle: service.handle, isUp: healthCheck && healthOf(service) }
    })
    return inTurns(parts, healthCheck !== undefined)
  }

  #failover({ service = '', fallback = '', healthCheck, errors }: Kinds['failover']): Service {
    const [first, second] = [this.get(service), this.get(fallback)]
    const ranges = (errors?.status ?? []).map((range) => range.split('-').map(Number))
    const isFirstUp = ranges.length === 0 ? healthOf(first) : (first.isUp ?? (() => true))
    const isSecondUp = healthCheck === undefined ? () => true : healthOf(second)
    return {
      isUp: healthCheck && (() => isFirstUp() || isSecondUp()),
      async handle(request) {
        if (isFirstUp()) {
          const response = await first.handle(request)
          const { status } = response
          if (!ranges.some(([low = 0, high = low]) => status >= low && status <= high)) return response
        }
        return isSecondUp() ? await second.handle(request) : answer(503, 'Service Unavailable\n')
      },
    }
  }

  /** Checks a server from now on. It counts as healthy until the first answer. */
  #watch(server: URL, check: NonNullable<Kinds['loadBalancer']['healthCheck']>): () => boolean {
    const request = { bytesMax: 1 << 26, timeoutMs: msOf(check.timeout, '5s') }
    let isUp = true
    const watch = async (): Promise<void> => {
      while (!this.#with.replaced.aborted) {
        const response = await httpRequest(server.origin + (check.path ?? ''), request).catch(() => null)
        isUp = response !== null && response.status < 400
        await sleep(msOf(check.interval, '30s'))
      }
    }
    void watch()
    return () => isUp
  }
}

function healthOf({ isUp }: Service): () => boolean {
  if (isUp === undefined) throw new Mistake('a service below another lacks a health check')
  return isUp
}

/** Shares the requests by weight. As in Traefik, the part whose turn is due first gets the next one, and a new order is drawn for each document. */
function inTurns(all: readonly (Service & { readonly weight?: number })[], hasHealth: boolean): Service {
  const parts = shuffled(all).flatMap(({ weight = 1, ...part }) =>
    weight > 0 ? { ...part, step: 1 / weight, due: 1 / weight } : [],
  )
  const isUp = (): boolean => parts.some((part) => part.isUp?.() ?? true)
  const handle: Handler = async (request) => {
    while (isUp()) {
      const next = parts.reduce((first, part) => (part.due < first.due ? part : first))
      next.due += next.step
      if (next.isUp?.() ?? true) return await next.handle(request)
    }
    return answer(503, 'no available server\n')
  }
  return { handle, isUp: hasHealth ? isUp : undefined }
}
