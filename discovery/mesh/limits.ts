/** Bounds of the mesh. Everything that can grow has one. */
export interface MeshLimits {
  /** Largest payload of one message, request or answer, in bytes. */
  readonly frameBytesMax: number
  /** Frames waiting per peer and channel; the newest is dropped when it is full. */
  readonly queueFramesMax: number
  /** Bytes waiting per peer and channel. */
  readonly queueBytesMax: number
  /** Requests without an answer per peer and channel, in each direction. */
  readonly requestsInFlightMax: number
  /** Largest payload of one gossip message, in bytes. */
  readonly gossipBytesMax: number
  /** Time until a dialled peer first answers, including name resolution and TCP. */
  readonly dialTimeoutMs: number
  /** Time after that, on both sides, for encryption and the proof of membership. Inbound connections get one second more in all. */
  readonly handshakeTimeoutMs: number
  /** Silence on a connection before its other end is pinged. Three unanswered pings end the connection. */
  readonly keepAliveMs: number
  /** Most connections that are kept. With more members than this, the mesh is a partial one. */
  readonly connectionsMax: number
  /** Most connections made on demand, for a message or by the other end. The two together bound all connections. */
  readonly onDemandMax: number
  /** Most connections that this node relays for others. */
  readonly relayedMax: number
  /** An on-demand connection is closed after this long without a message. */
  readonly idleMs: number
}

/** The bounds used when none are given. */
export const DEFAULT_LIMITS: MeshLimits = Object.freeze({
  frameBytesMax: 8 * 1024 * 1024,
  queueFramesMax: 4_096,
  queueBytesMax: 32 * 1024 * 1024,
  requestsInFlightMax: 1_024,
  gossipBytesMax: 1024 * 1024,
  dialTimeoutMs: 5_000,
  handshakeTimeoutMs: 10_000,
  keepAliveMs: 15_000,
  connectionsMax: 128,
  onDemandMax: 512,
  relayedMax: 1_024,
  idleMs: 30_000,
})
