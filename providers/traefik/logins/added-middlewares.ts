import { formatHostPort, isLoopback } from '../../../discovery/host-port.ts'
import { type JsonObject, newObject, objectAt, sameJson } from '../syntax/json.ts'
import { ownName } from '../syntax/references.ts'
import { mayNameContainer, NAMED_ORIGIN } from '../targets/targets.ts'
import { type Call, callOf } from './calls.ts'
import { type Callee, calleeOf } from './copies.ts'
import { CLOSED, type LoginFacts, type MiddlewareStep } from './steps.ts'

/** A middleware that may call a container, and the project in which the name of that container is looked up. */
interface Caller {
  readonly value: JsonObject
  readonly project: string | undefined
}

/** Writes the middlewares for the answer to a poll, with the addresses at which its Traefik reaches the containers that they call. */
export class AddedMiddlewares {
  /** The objects that are added to the document, or replace those in it. */
  readonly objects = { middlewares: newObject(), services: newObject() }
  readonly #facts: LoginFacts

  constructor(facts: LoginFacts) {
    this.#facts = facts
  }

  /** Leads a `forwardAuth` to a healthy copy of its login. Returns what that adds to its step. */
  login(name: string, { value, project }: Caller): Partial<MiddlewareStep> {
    const { isOnHostNetwork, options, node, apart } = this.#facts
    const auth = objectAt(value, 'forwardAuth')
    const address = String(auth.address)
    const [, , hasTls, host = ''] = NAMED_ORIGIN.exec(address) ?? []
    // A certificate is checked against the name, which an address would replace.
    const keepsName = project === undefined || (hasTls && objectAt(auth, 'tls').insecureSkipVerify !== true)
    const call = keepsName ? null : callOf(value, project)
    const callee = call && calleeOf(call, this.#facts)
    const found = { ...(call && { call }), ...(callee && { callee }) }
    const mustTunnel = options.tunnelsOnly !== undefined && !hasTls && mayNameContainer(host)
    const [copy] = callee?.copies ?? []
    const lead = (place: string): Partial<MiddlewareStep> => {
      this.put(name, {
        forwardAuth: { ...auth, address: address.replace(NAMED_ORIGIN, (_, start) => start + place) },
      })
      return found
    }
    if (call && callee && !isOnHostNetwork && !mustTunnel) {
      if (copy === undefined) return { ...found, fault: downText(call, callee) }
      const isNeighbour = callee.copies.some(
        ({ instance }) => instance.node.record.name === node && !apart?.has(instance.service.id),
      )
      if (isNeighbour) return host.toLowerCase() === call.name ? found : lead(`${call.name}:${call.port}`)
      if (isLoopback(copy.place.host))
        return {
          ...found,
          fault: `calls "${call.name}" through a tunnel, for which a Traefik in a bridge network needs \`setup --bridge\``,
        }
    }
    if (copy !== undefined) return lead(formatHostPort(copy.place))
    if (call && callee) return { ...found, name: CLOSED, fault: downText(call, callee) }
    return {
      ...found,
      ...((mustTunnel || (isOnHostNetwork && call && this.#facts.wildcardNames?.has(call.name))) && {
        name: CLOSED,
      }),
      ...(mayNameContainer(host) && { unresolved: host }),
    }
  }

  /** Leads an `errors` middleware to its service or container. Returns what that adds to its step. */
  errorPages(name: string, { value, project }: Caller): Partial<MiddlewareStep> {
    const errors = objectAt(value, 'errors')
    const service = String(errors.service).replace(/@http$/, '')
    const lead = (to: string): void => this.put(name, { errors: { ...errors, service: to } })
    const balanced = this.served('services', ownName(service))
    if (balanced !== undefined) {
      const { servers = [] } = objectAt(balanced, 'loadBalancer')
      if (balanced.loadBalancer && sameJson(servers, []))
        return { name: null, fault: `names the service "${service}", which is down` }
      lead(ownName(service))
      return {}
    }
    if (service.includes('@')) return { isUncertain: true }
    const call = project === undefined ? null : callOf(value, project)
    const callee = call && calleeOf(call, this.#facts)
    if (!call || !callee)
      return { name: null, ...(call && { call }), fault: `names the service "${service}", which is missing` }
    const [copy] = callee.copies
    if (copy === undefined) return { name: null, call, callee, fault: downText(call, callee) }
    this.objects.services[`${name}.pages`] = {
      loadBalancer: { servers: [{ url: `http://${formatHostPort(copy.place)}` }] },
    }
    lead(`${name}.pages`)
    return { call, callee }
  }

  /** Gives the answer this middleware, unless the document has it already. */
  put(name: string, value: JsonObject): void {
    if (!sameJson(value, this.served('middlewares', name) ?? '')) this.objects.middlewares[name] = value
  }

  served(kind: string, name: string): JsonObject | undefined {
    return this.#facts.document.objects.get(`http.${kind}`)?.get(name)?.value
  }
}

function downText({ name }: Call, { project }: Callee): string {
  return `calls "${name}" of the project "${project}", which has no healthy container within reach`
}
