import type { Container } from './container.ts'
import type { EngineEvent } from './events.ts'

/** Where an engine listens. */
export type EngineAddress =
  | { readonly kind: 'unix'; readonly path: string }
  /** Without TLS: for a proxy of the socket on this host or in a network of its own. */
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }

/** What an engine reports about itself. */
export interface EngineInfo {
  readonly product: 'docker' | 'podman'
  /** Version of the product, such as `29.0.1`; "" if unknown. */
  readonly version: string
  /** Version of the API that both sides speak, such as `1.44`; "" = the engine's newest. */
  readonly apiVersion: string
}

/** An open stream of events. */
export interface EventStream {
  /** Resolves with the reason when the stream ends. Never rejects. */
  readonly ended: Promise<Error>
  close(): void
}

/** A container engine. Every call rejects with a DockerError, or with the reason of an aborted signal. */
export interface ContainerEngine {
  /** Asks the engine about itself, and settles the version of the API for all other calls. */
  connect(signal: AbortSignal): Promise<EngineInfo>
  /** Resolves when every event from now on reaches `onEvent`. */
  events(onEvent: (event: EngineEvent) => void, signal: AbortSignal): Promise<EventStream>
  /** Ids of all containers, running or not. */
  list(signal: AbortSignal): Promise<readonly string[]>
  /** Null if there is no container with this id any more. */
  inspect(id: string, signal: AbortSignal): Promise<Container | null>
  /**
   * Stops and starts a container. Only this call and the two below change anything.
   * @param stopMs how long the container may take to end; the call waits that much longer
   */
  restart(id: string, signal: AbortSignal, stopMs?: number): Promise<void>
  /** Starts a container. Does nothing if it is running. */
  start(id: string, signal: AbortSignal): Promise<void>
  /**
   * Asks a container to end and waits until it has. Does nothing if it is not running. If the signal is aborted, the engine
   * finishes the stop all the same.
   * @param graceSeconds time before the kill; null = as the container was configured, else ten seconds
   * @param stopMs as for `restart`
   */
  stop(id: string, graceSeconds: number | null, signal: AbortSignal, stopMs?: number): Promise<void>
}
