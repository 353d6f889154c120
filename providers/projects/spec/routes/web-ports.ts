import { type ComposePort, readPort } from '../../../compose/ports.ts'
import type { Tree } from '../../../compose/tree.ts'
import { fieldOf, itemsOf, scalarText } from '../../../compose/values.ts'
import type { ServicePort } from '../../model/routing.ts'
import type { LoadedService } from '../load.ts'
import { balancersOf, isHidden } from './own-labels.ts'

/** Programs usually speak TLS on these ports, and a route sends plain HTTP. */
export const TLS_PORTS: ReadonlySet<number> = new Set([443, 8443, 8920, 9443])
/** The well-known ports of other protocols. Below 1024, all but 80 to 89 count as such. */
const OTHER_PORTS: ReadonlySet<number> = new Set(
  Object.values({
    databases: [
      1433, 1521, 2379, 2380, 3306, 5432, 6379, 6432, 7687, 9042, 9300, 11211, 26257, 26379, 27017, 33060,
    ],
    queues: [1883, 4222, 5671, 5672, 8883, 9092],
    mail: [1025, 1110, 2525, 4190],
    logins: [1389, 1636, 2022, 2222, 3389, 3890, 5900],
    dns: [5053, 5335, 5353],
    media: [1935, 3478, 5222, 5269, 5349, 8554, 25565, 64738],
    peers: [1080, 1194, 6881, 8388, 22000, 50000, 51413, 51820],
  }).flat(),
)
/** Some of these speak HTTP, often without a password, so a domain leads there only if the user says so. */
const BACKEND_IMAGE =
  /(^|\/)(postgres(ql)?|postgis|mysql|mariadb|mongo(db)?|redis|valkey|memcached|etcd|elasticsearch|opensearch|clickhouse-server|(docker-)?socket-proxy)(:[^/]*|@.*)?$|:[^/]*\bfpm\b[^/]*$/
/** A longer range is for media or for passive FTP. */
const RANGE_PORTS_MAX = 4

/** Returns the ports of these services that may serve a website. Ports under `expose` count only if no such port is published or routed. */
export function webPorts(services: readonly LoadedService[]): readonly ServicePort[] {
  const fronts = services.filter((each) => !BACKEND_IMAGE.test(each.image) && !isHidden(each))
  const among = (portsOf: (service: LoadedService) => readonly number[]): ServicePort[] =>
    fronts.flatMap((each) => [...new Set(portsOf(each))].map((port) => ({ service: each.name, port })))
  const open = among((each) => {
    const routed = [...balancersOf(each).keys()].filter((port) => port !== null)
    return routed.length > 0 ? routed : publishedPorts(each).filter(mayBeWeb)
  })
  return open.length > 0 ? open : among((each) => exposedPorts(each).filter(mayBeWeb))
}

/** Returns the ports of an entry of `ports`; none if it is wrong, which has a refusal of its own. */
export function portsIn(item: Tree): readonly ComposePort[] {
  const read = readPort(item)
  return 'ports' in read ? read.ports : []
}

function publishedPorts({ tree }: LoadedService): readonly number[] {
  return itemsOf(fieldOf(tree, 'ports'))
    .map(portsIn)
    .flatMap((range) => (range.length > RANGE_PORTS_MAX ? [] : range))
    .flatMap(({ protocol, target }) => (protocol === 'tcp' ? target : []))
}

function exposedPorts({ tree, exposed }: LoadedService): readonly number[] {
  const written = itemsOf(fieldOf(tree, 'expose')).map((item) => scalarText(item).replace(/\/tcp$/i, ''))
  return exposed.filter((port) => written.includes(String(port)))
}

function mayBeWeb(port: number): boolean {
  return port < 1024 ? port >= 80 && port < 90 : !OTHER_PORTS.has(port) && !TLS_PORTS.has(port)
}
