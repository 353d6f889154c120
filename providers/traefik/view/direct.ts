import type { Objects } from '../parts/objects.ts'
import { type JsonObject, objectAt } from '../syntax/json.ts'
import type { Addition, Additions } from './additions.ts'

/** By the `ip:port` of a tunnel to a container of this host, the `ip:port` at which this host reaches the container itself. */
export type DirectPlaces = Addition<ReadonlyMap<string, string>>

type Places = DirectPlaces['value']

/** A URL or the address of a TCP server, with its `ip:port` as the second group. */
const PLACE = /^(\w+:\/\/(?:[^/?#]*@)?)?([\d.]+:\d+)(?=$|[/?#])/

/** Leads the Traefik of this host past the tunnels to the containers of this host, so that their sites and logins outlast the agent. */
export function withDirectPlaces(
  objects: Objects,
  direct: DirectPlaces,
  routes: Additions['routes'],
): Additions['routes'] {
  return {
    tag: `${routes?.tag} ${direct.tag}`,
    get value() {
      const result = { ...routes?.value }
      const changed = new Map<string, [string, JsonObject][]>()
      const change = (kind: string, name: string, object: JsonObject | null): void => {
        if (object !== null) changed.getOrInsert(kind, []).push([name, object])
      }
      for (const [kind, path] of [
        ['services', 'http.services'],
        ['tcp.services', 'tcp.services'],
      ] as const) {
        const served = [...(objects.get(path) ?? [])].map(([name, { value }]) => [name, value] as const)
        for (const [name, service] of new Map([...served, ...Object.entries(result[kind] ?? {})]))
          change(kind, name, directService(objectAt(service), direct.value))
      }
      // Only the additions give a login the address of a tunnel.
      for (const [name, middleware] of Object.entries(result.middlewares ?? {}))
        change('middlewares', name, directLogin(objectAt(middleware), direct.value))
      for (const [kind, entries] of changed)
        result[kind] = { ...result[kind], ...Object.fromEntries(entries) }
      return result
    },
  }
}

/** Returns null if the service stays as it is. */
function directService(service: JsonObject, places: Places): JsonObject | null {
  const balancer = objectAt(service, 'loadBalancer')
  const servers: readonly JsonObject[] = Array.isArray(balancer.servers) ? balancer.servers : []
  // Traefik ties a visitor to the URL of a server, which must then be the same in each Traefik.
  if (servers.length > 1 && (balancer.sticky !== undefined || balancer.strategy === 'hrw')) return null
  const led = servers.map(
    (server) => lead(server, 'url', places) ?? lead(server, 'address', places) ?? server,
  )
  if (led.every((server, at) => server === servers[at])) return null
  return { ...service, loadBalancer: { ...balancer, servers: led } }
}

function directLogin(middleware: JsonObject, places: Places): JsonObject | null {
  const forwardAuth = lead(objectAt(middleware, 'forwardAuth'), 'address', places)
  return forwardAuth && { ...middleware, forwardAuth }
}

/** Returns an object with the direct place in one of its fields; null if that field names no such tunnel. */
function lead(object: JsonObject, field: string, places: Places): JsonObject | null {
  const text = String(object[field])
  const [found = '', start = '', tunnel = ''] = PLACE.exec(text) ?? []
  const direct = places.get(tunnel)
  return direct === undefined ? null : { ...object, [field]: start + direct + text.slice(found.length) }
}
