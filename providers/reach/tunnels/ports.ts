import { type Wisher, wishesOf } from '../../../discovery/catalog/wishes.ts'
import { parseBool } from '../../../runtime/text.ts'
import { CALLED_LABEL } from '../../traefik/targets/own-objects.ts'
import { gateProject, reachWishes } from '../wishes.ts'

/** A TCP port that gets a tunnel if others cannot reach it. */
export interface OpenPort {
  /** As the labels say it, so perhaps the published port of a container. */
  readonly port: number
  /** An HTTP route leads to it. */
  readonly isHttp: boolean
  /** It gets a tunnel in any case, which leads through the gate. */
  readonly isGated?: true
}

const SERVER = /^traefik\.(http|tcp)\.services\.([^.]+)\.loadbalancer\.(?:servers?(?:\[\d+\])?\.(port|url)$)?/
const HTTP_SERVER =
  /^traefik\.http\.services\.([^.]+)\.loadbalancer\.(?:servers?(?:\[(\d+)\])?\.(port|url|scheme)$)?/

/**
 * The ports of an instance that may have a tunnel: those that a route of Traefik leads to, those that `constellation.tunnel`
 * names, and the main port for `constellation.any`. With `constellation.tunnel=true` and none of these, it is the main port.
 * The ports of the gate come first, whatever the setting and `constellation.tunnel` say.
 * @param main its main TCP port; null if it has none, or to learn only the ports that labels name
 * @param isOn the setting `providers.reach.tunnels`
 */
export function openPorts(service: Wisher, main: number | null, isOn: boolean): readonly OpenPort[] {
  const { tunnel, any } = reachWishes(service)
  const called = tunnel === false ? [] : calledPorts(service, main)
  const gated = gatedPorts(service, main)
  if ((tunnel ?? isOn) === false) return [...gated, ...called]
  const routed = routedPorts(wishesOf(service), main)
  const named = typeof tunnel === 'object' && tunnel !== null ? [...tunnel] : []
  if (main !== null && (any !== null || (tunnel === true && routed.length === 0))) named.push(main)
  const all = [...gated, ...routed, ...called, ...named.map((port) => ({ port, isHttp: false }))]
  return all.filter(({ port }, at) => all.findIndex((each) => each.port === port) === at)
}

/** Returns the ports to which plain HTTP routes lead, if the instance has the label of the gate. */
function gatedPorts(service: Wisher, main: number | null): readonly OpenPort[] {
  if (gateProject(service) === undefined) return []
  const labels = wishesOf(service)
  const balancers = new Map<string, Map<string, Record<string, string>>>()
  for (const [label, value] of labels) {
    const [, balancer, index = '0', field] = HTTP_SERVER.exec(label) ?? []
    if (balancer === undefined) continue
    const servers = balancers.getOrInsert(balancer, new Map())
    if (field !== undefined) servers.getOrInsert(index, {})[field] = value
  }
  const servers = [...balancers.values()].flatMap((each) => (each.size > 0 ? [...each.values()] : [{}]))
  const plain = (servers.length > 0 ? servers : [{}])
    .filter(({ url, scheme }) => url === undefined && (scheme || 'http') === 'http')
    .map(({ port }) => (port === undefined ? main : Number(port)))
  return routedPorts(labels, main)
    .filter(({ port, isHttp }) => isHttp && plain.includes(port))
    .map((open) => ({ ...open, isGated: true }))
}

/** A middleware that calls a container asks for a tunnel as a label would, so the setting does not matter. */
function calledPorts({ labels }: Wisher, main: number | null): readonly OpenPort[] {
  const ports = labels?.[CALLED_LABEL]
    ?.split(',')
    .flatMap((call) => Number(call.split(':')[1]) || (main ?? []))
  return [...new Set(ports)].map((port) => ({ port, isHttp: true }))
}

/** Those of HTTP first. A load balancer that names neither a port nor a URL leads to the main port, and so does an implied one. */
function routedPorts(labels: ReadonlyMap<string, string>, main: number | null): readonly OpenPort[] {
  const has = (section: string): boolean =>
    labels.keys().some((label) => label.startsWith(`traefik.${section}.`))
  const isEnabled = parseBool(labels.get('traefik.enable') ?? '')
  if (isEnabled === false) return []
  const hasHttp = has('http') || (isEnabled === true && !has('tcp') && !has('udp'))
  const sections = [...(hasHttp ? ['http'] : []), ...(has('tcp') ? ['tcp'] : [])]
  const servers = [...labels].flatMap(([label, value]) => {
    const [, section, balancer = '', field] = SERVER.exec(label) ?? []
    return section === undefined ? [] : [{ section, balancer, field, value }]
  })
  return sections.flatMap((section) => {
    const own = servers.filter((each) => each.section === section)
    const placed = new Set(own.flatMap(({ balancer, field }) => (field === undefined ? [] : balancer)))
    const usesMain = own.length === 0 || own.some(({ balancer }) => !placed.has(balancer))
    const ports = own.flatMap(({ field, value }) =>
      field === 'port' && /^\d+$/.test(value) ? Number(value) : [],
    )
    return [...(usesMain && main !== null ? [main] : []), ...ports]
      .filter((port) => port >= 1 && port <= 65_535)
      .map((port) => ({ port, isHttp: section === 'http' }))
  })
}
