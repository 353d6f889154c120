/* What the agent and the helper container share. An agent talks only to a helper of its own release. */

import { hash } from 'node:crypto'
import { PoolError } from './errors.ts'

export const SOCKET_NAME = 'helper.sock'
/** The mount point in the folder of a pool. */
export const MOUNT_NAME = 'btrfs'
/** A helper that works on a call sends an empty data frame this often. */
export const HEARTBEAT_MS = 2000

export const SLICE_NAME = /^system-constellation_\w+\.slice$/
export const POOL_NAME = /^[a-z0-9][\w.-]{0,199}$/
export const SNAPSHOT_NAME = /^(?!\.\.?$)[\w.-]{1,200}$/

/** A connection carries one request. Without `pool`, it calls a method of `PoolFolder`, otherwise one of `StoredPool`. */
export interface HelperRequest {
  readonly pool?: string
  readonly method: string
  readonly args: readonly unknown[]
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

/** A running container and its first process. */
export interface FreezeTarget {
  readonly id: string
  readonly pid: number
}

/** Returns a name that is about to become part of a path. @throws PoolError if it does not match */
export function checkedName(name: string, pattern: RegExp): string {
  if (pattern.test(name)) return name
  throw new PoolError('POOL_FAILED', `${JSON.stringify(name)} is not a valid name for a pool or a snapshot`)
}

/**
 * Returns the systemd slice for the containers of a pool. On cgroup v2, runc refuses health checks and `docker exec` while the
 * container's own group is frozen. While only the slice above it is frozen, they wait.
 */
export function sliceOf(pool: string): string {
  return `system-constellation_${hash('sha256', pool).slice(0, 12)}.slice`
}

/** Tells whether a normalized path is the folder itself or lies below it. */
export function isWithin(path: string, folder: string): boolean {
  return folder === '/' || `${path}/`.startsWith(`${folder}/`)
}
