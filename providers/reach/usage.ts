/** What the carried connections of one agent use. Admission, flow control and shutdown depend on these counts; metrics only read them. */
export class TrafficUsage {
  /** The number of open client connections. */
  connections = 0
  /** Bytes that were received over carriers and that no program has read yet. */
  bufferedBytes = 0
  /** The number of streams whose window has grown beyond its initial size. */
  wideStreams = 0
  /** The number of UDP flows. */
  flows = 0
  /** The bytes of the datagrams that wait to be sent. */
  datagramBytes = 0
  /** All datagrams so far, by what became of them. */
  readonly datagrams = { carried: 0, dropped: 0, refused: 0 }
  /** All bytes carried so far, by direction. */
  readonly bytes = { to_service: 0, from_service: 0 }
}
