import type { Counter, Gauge, Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'

/** Why a peer was refused. `handshake`: the connection ended before the proof. */
export type RefusalReason =
  | 'wrong_key'
  | 'wrong_cluster'
  | 'version'
  | 'refused_us'
  | 'proof'
  | 'handshake'
  | 'too_many'
  | 'full'
  | 'identity_in_use'
  | 'revoked'

/** The metrics of the mesh. Without a registry they are not published. */
export class MeshMetrics {
  readonly connections: Gauge
  readonly peers: Gauge
  readonly onDemand: Gauge
  readonly connectionsMax: Gauge<'kind'>
  readonly parted: Counter
  readonly surplus: Gauge
  readonly settled: Counter
  // Every frame changes these, so they are plain numbers that a scrape reads.
  readonly queued = { frames: 0, bytes: 0 }
  readonly frames = { in: 0, out: 0 }
  readonly sockets = { open: 0 }
  readonly relayed = { open: 0, bytes: 0 }
  readonly relays: Counter<'result'>
  readonly indirect: Gauge
  readonly dropped: Counter<'reason'>
  readonly refused: Counter<'reason'>
  readonly dials: Counter<'result'>
  readonly requests: Counter<'result'>

  /** @param streams answers how many streams are open, whenever the metrics are read */
  constructor(registry?: Registry, streams: () => number = () => 0) {
    const mesh = new MetricGroup(registry, 'constellation_mesh_')
    mesh.readGauge('streams', 'Open streams on all connections to members', streams)
    mesh.readGauge('queued_frames', 'Frames waiting to be written to a stream', () => this.queued.frames)
    mesh.readGauge('queued_bytes', 'Bytes of the frames waiting to be written', () => this.queued.bytes)
    mesh.readCounters('frames_total', 'Frames written (out) and read (in)', ['direction'], () =>
      Object.entries(this.frames),
    )
    mesh.readGauge('sockets', 'Open connections to members that carry tunnels', () => this.sockets.open)
    mesh.readGauge(
      'relay_connections',
      'Connections that this node relays for others',
      () => this.relayed.open,
    )
    mesh.readCounter(
      'relay_bytes_total',
      'Bytes that this node has relayed for others',
      () => this.relayed.bytes,
    )
    this.relays = mesh.counter(
      'relay_requests_total',
      'Requests of others to relay a connection: ok, unreachable, or full if this node had no room',
      ['result'],
    )
    this.indirect = mesh.gauge(
      'indirect_connections',
      'Open connections to members that a third member relays',
    )
    this.connections = mesh.gauge('connections', 'Open connections to members')
    this.peers = mesh.gauge('peers', 'Members with at least one connection')
    this.onDemand = mesh.gauge('on_demand_connections', 'Open connections that are closed when they are idle')
    this.connectionsMax = mesh.gauge(
      'connections_max',
      'Bounds of the connections: kept and on_demand. A node never has more connections than both together',
      ['kind'],
    )
    this.parted = mesh.counter(
      'parted_total',
      'Idle connections this node closed after the other end had agreed',
    )
    this.surplus = mesh.gauge(
      'surplus_connections',
      'Open connections that are not used any more because there is another one with the same member',
    )
    this.settled = mesh.counter(
      'settled_total',
      'Surplus connections this node closed after the other end had agreed which one is kept',
    )
    this.dropped = mesh.counter('dropped_frames_total', 'Frames dropped instead of sent, by reason', [
      'reason',
    ])
    this.refused = mesh.counter(
      'refused_peers_total',
      'Connections refused, by reason, such as a wrong key or cluster, full, identity_in_use or revoked',
      ['reason'],
    )
    this.dials = mesh.counter(
      'dials_total',
      'Connection attempts: ok, failed, or full if there was no room for another connection',
      ['result'],
    )
    this.requests = mesh.counter('requests_total', 'Requests to other nodes, by result', ['result'])
  }
}
