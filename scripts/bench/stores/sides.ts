import type { Options } from '../options.ts'
import { type Api, type Call, consulApi, gatewayApi, grpcApi, keyOf, newValue } from './apis.ts'
import { Cluster, type Role } from './cluster.ts'
import { h2load, wrk } from './generators.ts'
import { etcd, ours } from './programs.ts'

/** A store, asked through one of its interfaces. */
export interface Side {
  readonly name: string
  readonly cluster: Cluster
  readonly api: Api
}

/** Founds both clusters. They end with `stack`. */
export async function foundSides(
  stack: AsyncDisposableStack,
  { executable }: Options,
): Promise<readonly [Side, Side, Side]> {
  const [own, peer] = [stack.use(new Cluster(ours(executable))), stack.use(new Cluster(etcd))]
  await Promise.all([own.found(), peer.found()])
  return [
    { name: 'constellation', cluster: own, api: consulApi },
    { name: 'etcd, gateway', cluster: peer, api: gatewayApi },
    { name: 'etcd, gRPC', cluster: peer, api: grpcApi },
  ]
}

/** What is asked of which node, by how many clients. */
export interface Work {
  readonly calls: (api: Api) => readonly Call[]
  readonly role: Role
  readonly clients: number
}

/** The figures of one turn. CPU times are µs for each answered request: of all nodes, the leader, and the mean follower. */
export type Turn = Record<'rate' | 'p50Ms' | 'p99Ms' | 'failed' | 'cpu' | 'leaderCpu' | 'followerCpu', number>

/** Puts a side under load. Work that it finishes in the background afterwards counts towards its CPU time. */
export async function turn(
  { cluster, api }: Side,
  { calls, role, clients }: Work,
  seconds: number,
): Promise<Turn> {
  const roles = await cluster.roles()
  const load = { port: roles[role].port, calls: calls(api), clients, seconds, folder: cluster.folder }
  const [allBefore, leaderBefore] = [cluster.cpuSeconds(), cluster.cpuSeconds([roles.leader])]
  const { answered, seconds: took, ...seen } = await (api === grpcApi ? h2load : wrk)(load)
  await cluster.rest()
  const cpu = ((cluster.cpuSeconds() - allBefore) * 1e6) / answered
  const leaderCpu = ((cluster.cpuSeconds([roles.leader]) - leaderBefore) * 1e6) / answered
  // Without an answer wrk reports a latency of 0, which would win every comparison.
  if (answered === 0) Object.assign(seen, { p50Ms: Number.NaN, p99Ms: Number.NaN })
  return { ...seen, rate: answered / took, cpu, leaderCpu, followerCpu: (cpu - leaderCpu) / 2 }
}

/** Writes to `count` keys that lie `apart`. Each key gets two values in turn, so that a write changes it. */
export function puts({ count = 1000, apart = 1, bytes = 100 } = {}): Work['calls'] {
  return (api) =>
    Array.from({ length: 2 * count }, (_, i) => api.put(keyOf((i % count) * apart), newValue(bytes)))
}

/** Reads of the first 1,000 keys. */
export function gets(stale: boolean): Work['calls'] {
  return (api) => Array.from({ length: 1000 }, (_, i) => api.get(keyOf(i), stale))
}

/** The same calls with one more header. */
export function withHeader(calls: Work['calls'], header: string): Work['calls'] {
  return (api) => calls(api).map((call) => ({ ...call, header }))
}
