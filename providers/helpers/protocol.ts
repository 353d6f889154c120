/*
 * How the agent calls a helper. The helper listens on a Unix socket, in a folder that only the agent can enter. A connection carries
 * a call in the frames of `runtime/framed-socket.ts`: a request, data in both directions, and then a result or an error.
 * An agent calls only helpers of its own release, so the protocol has no version.
 */

export const SOCKET_NAME = 'helper.sock'
/** A helper that works on a call sends an empty data frame this often. */
export const HEARTBEAT_MS = 2000

/** Names the method that the helper is to run. The arguments travel as JSON. */
export interface HelperRequest {
  readonly method: string
  readonly args: readonly unknown[]
  /** Another call may follow on this connection after a result. The method must have read all its input by then. */
  readonly keepsSocket?: boolean
}

/** The first parameter of each method that the agent can call. */
export interface HelperCall {
  /** Aborts when the agent closes the connection. */
  readonly signal: AbortSignal
  readonly input: AsyncIterable<Buffer>
  output(bytes: Buffer): Promise<void>
}

export type HelperArguments<Method> = Method extends (call: HelperCall, ...args: infer Args) => unknown
  ? Args
  : never
export type HelperResult<Method> = Method extends (...args: never[]) => Promise<infer Result> ? Result : never
