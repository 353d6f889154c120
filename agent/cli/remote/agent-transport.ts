import type { Duplex } from 'node:stream'

/** A connection to an agent's unix socket on another machine, for one request. */
export interface AgentConnection {
  readonly socket: Duplex
  /** Who has logged in there. */
  readonly user: string
}

/** Carries the requests of a command to an agent on another machine. */
export interface AgentTransport {
  /** The host in use, for messages. */
  readonly address: string
  /** Opens a connection, to another host if need be. @throws CliError, in which case nothing was sent */
  connect(signal?: AbortSignal): Promise<AgentConnection>
  /** Checks that the agent in use still answers, and otherwise chooses another for later requests. */
  recheck(): void
  /** Ends all connections and logins. */
  close(): void
}
