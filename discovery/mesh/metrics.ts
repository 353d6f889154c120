import { Counter, Gauge, Registry } from 'prom-client'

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

/** The metrics of the mesh. Without a registry they go to a private one, so callers need no conditions. */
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
  readonly dropped: Counter<'reason'>
  readonly refused: Counter<'reason'>
  readonly dials: Counter<'result'>
  readonly requests: Counter<'result'>

  /** @param streams answers how many streams are open, whenever the metrics are read */
  constructor(registry: Registry = new Registry(), streams: () => number = () => 0) {
    const registers = [registry]
    const gauge = (name: string, help: string) => new Gauge({ name, help, registers })
    const counter = (name: string, help: string) => new Counter({ name, help, registers })
    const labelled = <T extends string>(label: T, name: string, help: string) =>
      new Counter({ name, help, labelNames: [label], registers })
    registerReadings(registry, this, streams)
    this.connections = gauge('constellation_mesh_connections', 'Open connections to members')
    this.peers = gauge('constellation_mesh_peers', 'Members with at least one connection')
    this.onDemand = gauge(
      'constellation_mesh_on_demand_connections',
      'Open connections that are closed when they are idle',
    )
    this.connectionsMax = new Gauge({
      name: 'constellation_mesh_connections_max',
      help: 'Bounds of the connections: kept and on_demand. A node never has more connections than both together',
      labelNames: ['kind'],
      registers,
    })
    this.parted = counter(
      'constellation_mesh_parted_total',
      'Idle connections this node closed after the other end had agreed',
    )
    this.surplus = gauge(
      'constellation_mesh_surplus_connections',
      'Open connections that are not used any more because there is another one with the same member',
    )
    this.settled = counter(
      'constellation_mesh_settled_total',
      'Surplus connections this node closed after the other end had agreed which one is kept',
    )
    this.dropped = labelled(
      'reason',
      'constellation_mesh_dropped_frames_total',
      'Frames dropped instead of sent, by reason',
    )
    this.refused = labelled(
      'reason',
      'constellation_mesh_refused_peers_total',
      'Connections refused, by reason, such as a wrong key or cluster, full, identity_in_use or revoked',
    )
    this.dials = labelled(
      'result',
      'constellation_mesh_dials_total',
      'Connection attempts: ok, failed, or full if there was no room for another connection',
    )
    this.requests = labelled(
      'result',
      'constellation_mesh_requests_total',
      'Requests to other nodes, by result',
    )
  }
}

/** Registers the metrics that are read at each scrape. */
function registerReadings(registry: Registry, { queued, frames }: MeshMetrics, streams: () => number): void {
  const registers = [registry]
  const gauge = (name: string, help: string, read: () => number) =>
    new Gauge({
      name,
      help,
      registers,
      collect() {
        this.set(read())
      },
    })
  gauge('constellation_mesh_streams', 'Open streams on all connections to members', streams)
  gauge('constellation_mesh_queued_frames', 'Frames waiting to be written to a stream', () => queued.frames)
  gauge('constellation_mesh_queued_bytes', 'Bytes of the frames waiting to be written', () => queued.bytes)
  new Counter({
    name: 'constellation_mesh_frames_total',
    help: 'Frames written (out) and read (in)',
    labelNames: ['direction'],
    registers,
    collect() {
      this.reset()
      for (const [direction, count] of Object.entries(frames)) this.inc({ direction }, count)
    },
  })
}
