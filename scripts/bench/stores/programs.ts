import { join } from 'node:path'
import { ask, askJson } from '../../../test/real/http.ts'
import { KEY_FILE } from '../contenders.ts'

/** A node of a cluster on loopback. */
export interface Seat {
  readonly name: string
  readonly port: number
  readonly peerPort: number
  readonly dnsPort: number
}

/** How to run and steer one of the compared stores. */
export interface Program {
  readonly name: string
  command(seat: Seat, all: readonly Seat[], folder: string): readonly string[]
  /** Answers 200 once the node has a leader and serves reads. */
  readonly readyPath: string
  leads(seat: Seat): Promise<boolean>
  transfer(leader: Seat, to: Seat): Promise<unknown>
}

/** Our agent with its defaults. `executable` is its path. */
export function ours(executable: string): Program {
  return {
    name: 'constellation',
    command: (seat, all, folder) => [
      ...[executable, 'agent', '--node', seat.name, '--data-dir', join(folder, seat.name)],
      ...['--http', `127.0.0.1:${seat.port}`, '--mesh', `127.0.0.1:${seat.peerPort}`],
      ...['--dns', `127.0.0.1:${seat.dnsPort}`, '--log-format', 'json'],
      ...['--cluster-key-file', join(folder, KEY_FILE), '--bootstrap-expect', String(all.length)],
      ...all.filter((other) => other !== seat).flatMap(({ peerPort }) => ['--join', `127.0.0.1:${peerPort}`]),
    ],
    readyPath: '/readyz',
    leads: async ({ port, peerPort }) =>
      (await ask(port, '/v1/status/leader')).text.includes(`:${peerPort}"`),
    transfer: ({ port }) => askJson(port, '/v1/operator/raft/transfer-leader', { method: 'POST' }),
  }
}

/** A server of Consul with its defaults, but for the factor by which it slows Raft. It takes the seat's port of DNS for its gossip. */
export function consul(raftMultiplier: number): Program {
  return {
    ...ours(''),
    name: `Consul, multiplier ${raftMultiplier}`,
    command: ({ name, port, peerPort, dnsPort }, all, folder) => [
      ...['consul', 'agent', '-server', '-node', name, '-data-dir', join(folder, name), '-bind', '127.0.0.1'],
      ...['-http-port', `${port}`, '-server-port', `${peerPort}`, '-serf-lan-port', `${dnsPort}`],
      ...['-dns-port', '-1', '-serf-wan-port', '-1', '-bootstrap-expect', `${all.length}`],
      ...[
        '-hcl',
        `performance { raft_multiplier = ${raftMultiplier} }`,
        '-hcl',
        'disable_update_check = true',
      ],
      ...all.flatMap((other) => ['-retry-join', `127.0.0.1:${other.dnsPort}`, '-retry-interval', '1s']),
    ],
    readyPath: '/v1/catalog/nodes',
  }
}

interface EtcdStatus {
  readonly header: { readonly member_id: string; readonly revision: string }
  readonly leader: string
}

function post<T>({ port }: Seat, path: string, body: object = {}): Promise<T> {
  return askJson<T>(port, `/v3/${path}`, { method: 'POST', body: JSON.stringify(body), timeoutMs: 120_000 })
}

const status = (seat: Seat): Promise<EtcdStatus> => post(seat, 'maintenance/status')
const url = (port: number): string => `http://127.0.0.1:${port}`

/** etcd with its defaults. It logs only errors, because it would otherwise spend time on a warning for each slow request. */
export const etcd: Program = {
  name: 'etcd',
  command: ({ name, port, peerPort }, all, folder) => [
    ...['etcd', '--name', name, '--data-dir', join(folder, name), '--logger', 'zap', '--log-level', 'error'],
    ...['--listen-client-urls', url(port), '--advertise-client-urls', url(port)],
    ...['--listen-peer-urls', url(peerPort), '--initial-advertise-peer-urls', url(peerPort)],
    ...['--initial-cluster', all.map((each) => `${each.name}=${url(each.peerPort)}`).join(',')],
  ],
  readyPath: '/health',
  leads: (seat) => status(seat).then(({ header, leader }) => header.member_id === leader),
  transfer: async (leader, to) =>
    post(leader, 'maintenance/transfer-leadership', { targetID: (await status(to)).header.member_id }),
}

/** Makes etcd drop the old revisions of its keys, which our store does not keep. */
export async function compactEtcd(leader: Seat): Promise<void> {
  await post(leader, 'kv/compaction', { revision: (await status(leader)).header.revision, physical: true })
}

/** Makes a node of etcd give the free pages of its database back. */
export async function defragmentEtcd(seat: Seat): Promise<void> {
  await post(seat, 'maintenance/defragment')
}
