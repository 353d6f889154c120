import type { Address, Listener, Stack } from '../../kernel/network.ts'
import type { Container } from './container.ts'
import type { Engine } from './engine.ts'
import { Refusal } from './requests.ts'

interface Binding {
  readonly HostIp?: string
  readonly HostPort?: string
}

/** By port of the container, such as `80/tcp`; null for one that is only exposed. */
export type PublishedPorts = Readonly<Record<string, readonly Required<Binding>[] | null>>

/** Leads ports of the host to those of a container. @param undo gets what frees them. @throws Refusal if one is taken */
export function publish(
  engine: Engine,
  container: Container,
  stack: Stack,
  undo: DisposableStack,
): PublishedPorts {
  const [own] = stack.addresses.keys()
  if (
    own === undefined ||
    !stack.hasDefaultRoute ||
    container.attachments.size === 0 ||
    stack === engine.host.stack
  )
    return {}
  const wanted: Record<string, readonly Binding[] | undefined> = container.hostConfig.PortBindings ?? {}
  const bind = (key: string, { HostIp, HostPort }: Binding): Required<Binding> => {
    const [port, protocol = 'tcp'] = key.split('/')
    const outer = { address: HostIp || '0.0.0.0', port: Number(HostPort ?? 0) }
    if (Number.isNaN(outer.port)) engine.host.world.refuse(`the range of ports ${HostPort}`)
    const inner = { address: own, port: Number(port) }
    const bound = forward(engine, protocol, outer, stack, inner, undo)
    if (bound !== null) return { HostIp: outer.address, HostPort: String(bound) }
    const why = whyTaken(engine, protocol, outer)
    throw new Refusal(
      500,
      `driver failed programming external connectivity on endpoint ${container.name} (${container.id}): ${why}`,
    )
  }
  const keys = Object.keys(container.config.ExposedPorts ?? {})
  return Object.fromEntries(
    keys.map((key) => [key, wanted[key]?.map((binding) => bind(key, binding)) ?? null]),
  )
}

/** Returns the port of the host; null if it cannot be had. */
function forward(
  { host }: Engine,
  protocol: string,
  outer: Address,
  stack: Stack,
  inner: Address,
  undo: DisposableStack,
): number | null {
  const { tcp, udp } = host.stack
  if (!host.stack.has(outer.address)) return null
  const listener: Listener = {
    host,
    // On loopback the engine's proxy accepts a connection before it tries the container.
    refuses: ({ address }) => !address.startsWith('127.') && stack.tcp.at(inner) === undefined,
    accept(endpoint) {
      const server = stack.tcp.at(inner)
      if (server === undefined) endpoint.close()
      else server.accept(endpoint)
    },
  }
  const port =
    protocol === 'tcp'
      ? tcp.bind(outer, listener)
      : udp.bind(outer, (message, from) => stack.udp.at(inner)?.(message, from))
  if (port !== null) undo.defer(() => (protocol === 'tcp' ? tcp : udp).unbind({ ...outer, port }))
  return port
}

function whyTaken({ host, containers }: Engine, protocol: string, { address, port }: Address): string {
  const isOfContainer = [...containers.values()].some(({ run }) =>
    Object.entries(run?.ports ?? {}).some(
      ([key, bindings]) =>
        key.endsWith(protocol) &&
        bindings?.some(({ HostIp, HostPort }) => HostIp === address && Number(HostPort) === port),
    ),
  )
  if (isOfContainer) return `Bind for ${address}:${port} failed: port is already allocated`
  const why = host.stack.has(address) ? 'address already in use' : 'cannot assign requested address'
  return `Error starting userland proxy: listen ${protocol}4 ${address}:${port}: bind: ${why}`
}
