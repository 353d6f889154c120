import type { HostPort } from '../../discovery/host-port.ts'
import type { DatabaseLogin } from './login.ts'

/** The tags that role checks set. */
export type DatabaseRole = 'primary' | 'replica'

/** Where this host reaches a database, and how it logs in. */
export interface DatabaseTarget extends HostPort {
  readonly login: DatabaseLogin
}

/** What a database has said about itself. */
export interface RoleAnswer {
  /** Null while it should get no clients. */
  readonly role: DatabaseRole | null
  /** For people. It has no figure that changes, since each change is gossiped. */
  readonly words: string
  /** Set if it belongs to no set. `empty`: it is known to have no data. */
  readonly alone?: 'empty' | 'used'
}

/** What a driver may know besides the answers of its database. */
export interface DriverContext {
  /** Monotonic milliseconds. */
  now(): number
  /** Asks for the next question at once. */
  wake(): void
  /** Whether another copy is tagged primary, or this node cannot know yet. */
  mayHaveRival(): boolean
  /** Which copy of the service has this `HOST:PORT`; null if none is known to. */
  whoIs(address: string): 'self' | 'other' | null
}

/** Opens a connection that lasts until the signal aborts, and answers a function that asks over it. Both may reject. */
export type ConnectToDatabase = (
  target: DatabaseTarget,
  signal: AbortSignal,
) => Promise<() => Promise<RoleAnswer>>

/** Makes the `ConnectToDatabase` of one instance, which may remember things from one connection to the next. */
export type RoleDriver = (context: DriverContext) => ConnectToDatabase
