/*
 * What the agent and the guard tell each other, through a folder that both see. The guard of one release reads what the agent of
 * the next one writes, so fields may only be added.
 */

import { constants } from 'node:fs'
import { open, readFile } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import { fieldsOf, isObject, parseJson } from '../../runtime/json.ts'
import { readOrEmpty } from '../../runtime/read.ts'

type StoredRecord = Readonly<Record<string, unknown>>

/** The label whose value names the lease of a container. Without a deadline for that lease, the container may not run. */
export const LEASE_LABEL = 'io.constellation.lease'
/** As `LEASE_LABEL`, but the container may run while its lease has no deadline. It can thus be put under the lease without a restart. */
export const OPTIONAL_LEASE_LABEL = 'io.constellation.lease.optional'
export const DEADLINES_FILE = 'deadlines'
/** Each guard writes the file that has its name and this ending. */
export const HEARTBEAT_ENDING = '.heartbeat'

/** A moment on the guard's clock, which counts the time in which the host was suspended. */
export interface GuardTime {
  readonly bootId: string
  readonly uptimeMs: number
}

/** When the containers of a lease must end, as uptimes. One of another boot has passed. */
export interface GuardDeadline {
  readonly bootId: string
  readonly stopAtMs: number
  readonly killAtMs: number
  /** Ids, and names behind a slash, of containers that belong to the lease without having `LEASE_LABEL`. */
  readonly containers: readonly string[]
  /** The ids of all containers of the lease, running or not, by which the guard kills them while the engine hangs. */
  readonly ids?: readonly string[]
}

/** Lets the guard renew leases while the agent is silent. An older agent leaves it out, which also takes back what the guard has earned. */
export interface RenewalOrder {
  /** The id of the session that holds the leases. */
  readonly session: string
  readonly leases: readonly string[]
  /** The mesh ports of the agents that pass a renewal on. */
  readonly peers: readonly { readonly host: string; readonly port: number }[]
  /** The first bytes of a connection to them, and the key of the session, in hexadecimal. */
  readonly greeting: string
  readonly key: string
  /** As in `LeaseTiming`. */
  readonly stopMs: number
  readonly killMs: number
  /** The guard renews between these times after the agent's last renewal. */
  readonly afterMs: number
  readonly untilMs: number
}

/** What the agent writes. */
export interface GuardDeadlines {
  /** Differs in each write, so the guard can tell that there still is an agent. */
  readonly serial: number
  readonly leases: Readonly<Record<string, GuardDeadline>>
  readonly renewal?: RenewalOrder | undefined
}

/** What a guard writes, four times a second. */
export interface Heartbeat extends GuardTime {
  /** Why it cannot use the engine; null if it can. */
  readonly problem: string | null
  /** By lease, the uptime of the stop signal that the guard's own renewals have earned. */
  readonly renewed?: Readonly<Record<string, number>>
}

/**
 * Overwrites the beginning of a file with a checksum and a line of JSON. Unlike a rename, that waits for no disk, needs no free
 * space, and wears out no memory card. A reader may see half of it, which the checksum shows.
 * @param mode for a file of the caller's own, which is then created if need be
 */
export async function writeRecord(
  path: string,
  record: GuardDeadlines | Heartbeat | null,
  { mode, isDurable = false }: { readonly mode?: number; readonly isDurable?: boolean } = {},
): Promise<void> {
  const json = JSON.stringify(record)
  const file = await open(path, constants.O_WRONLY | (mode === undefined ? 0 : constants.O_CREAT))
  try {
    await file.writeFile(`${crc32(json)} ${json}\n`)
    if (mode !== undefined && ((await file.stat()).mode & 0o777) !== mode) await file.chmod(mode)
    if (isDurable) await file.datasync()
  } finally {
    await file.close()
  }
}

/** Null if the file is missing or damaged. */
export async function readDeadlines(path: string): Promise<GuardDeadlines | null> {
  const { serial, leases, renewal } = await readRecord(path)
  if (typeof serial !== 'number' || !isObject(leases) || !Object.values(leases).every(isDeadline)) return null
  return { serial, leases: leases as GuardDeadlines['leases'], ...(isOrder(renewal) && { renewal }) }
}

/** Null if the file is missing or damaged, or its guard has not started yet. */
export async function readHeartbeat(path: string): Promise<Heartbeat | null> {
  return heartbeatIn(await readRecord(path))
}

/** As `readHeartbeat`, for a caller that cannot wait. */
export function readHeartbeatSync(path: string): Heartbeat | null {
  return heartbeatIn(recordIn(readOrEmpty(path)))
}

function heartbeatIn({ bootId, uptimeMs, problem, renewed }: StoredRecord): Heartbeat | null {
  if (typeof bootId !== 'string' || typeof uptimeMs !== 'number') return null
  const times = isObject(renewed) && { renewed: renewed as Record<string, number> }
  return { bootId, uptimeMs, problem: typeof problem === 'string' ? problem : null, ...times }
}

async function readRecord(path: string): Promise<StoredRecord> {
  return recordIn(await readFile(path, 'utf8').catch(() => ''))
}

function recordIn(text: string): StoredRecord {
  const [, sum, json = ''] = /^(\d+) ([^\n]*)\n/.exec(text) ?? []
  return fieldsOf(sum === String(crc32(json)) ? parseJson(json) : null)
}

function isOrder(value: unknown): value is RenewalOrder {
  const { session, greeting, key, leases, peers, stopMs, killMs, afterMs, untilMs } = fieldsOf(value)
  return (
    [session, greeting, key].every((text) => typeof text === 'string') &&
    [stopMs, killMs, afterMs, untilMs].every((ms) => typeof ms === 'number') &&
    [leases, peers].every(Array.isArray)
  )
}

function isDeadline(value: unknown): boolean {
  const { bootId, stopAtMs, killAtMs, containers } = fieldsOf(value)
  return (
    typeof bootId === 'string' &&
    typeof stopAtMs === 'number' &&
    typeof killAtMs === 'number' &&
    Array.isArray(containers)
  )
}

/** Returns the lease that the labels of a container name. */
export function leaseIn(labels: Readonly<Record<string, string>>): string | undefined {
  return labels[LEASE_LABEL] ?? labels[OPTIONAL_LEASE_LABEL]
}
