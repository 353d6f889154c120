import { readFileSync } from 'node:fs'
import type { Logger } from 'pino'

/**
 * What an agent holds besides the parts below. Idle it is 30: the runtime, the listeners, the log of the store. The rest is for
 * files that are open for a moment: each of the 16 threads may read or write one, and the store begins new ones. It maps its
 * tables into memory and keeps none of them open.
 */
const OWN = 48
/** Connections of the mesh beyond its settings: 256 handshakes under way, and 64 that are about to be refused. */
const MESH_UNFINISHED = 320
/** Health checks that run at once. A script takes two descriptors. */
const QUICK_CHECKS = 64
const SLOW_CHECKS = 256
/** DNS clients over TCP, and as many questions to recursors. */
const DNS_CLIENTS = 256
/** HTTP clients get what is left, up to this. 20,000 of them may wait in blocking queries, and each takes memory too. */
export const HTTP_CLIENTS_MAX = 25_000

/** With fewer, an agent cannot do its work. */
const OPEN_FILES_MIN = 64
/** With fewer, a few dozen clients are many. */
const OPEN_FILES_FEW = 512

/** What an operator does about a low limit. */
export const RAISE_OPEN_FILES =
  'raise the limit of open files (LimitNOFILE in the unit, ulimit -n in a shell, --ulimit nofile=65536 for a container)'

/** The process may have too few open files. */
class OpenFilesError extends Error {
  readonly code = 'CST_OPEN_FILES'

  constructor(limit: number) {
    super(
      `an agent needs ${OPEN_FILES_MIN} open files, and this process may have ${limit}: ${RAISE_OPEN_FILES}`,
    )
    this.name = 'OpenFilesError'
  }
}

/** How much some parts may do at once, so that the process always has a descriptor for its files. */
export interface DescriptorShares {
  readonly httpClients: number
  readonly dnsClients: number
  readonly checks: { readonly quickMax: number; readonly slowMax: number }
  /** For the bytes of other programs: connections and relayed ones, which take two each, listeners of each of two kinds, and UDP flows. */
  readonly carried: {
    readonly connections: number
    readonly relayed: number
    readonly listeners: number
    readonly flows: number
  }
}

/**
 * Divides the descriptors of a process: files, connections, pipes. HTTP gets what the others leave. If there is not enough for
 * everybody, HTTP gets half of it, and each of the others the same part of what it wants. Carried connections get what HTTP does
 * not want. If that is less than HTTP has, they may use as much again, since most agents carry nothing and would lose by a split.
 */
export function shareDescriptors(
  openFilesMax: number,
  mesh: { readonly connectionsMax: number; readonly onDemandMax: number },
): DescriptorShares {
  const shared = openFilesMax - OWN
  const others =
    mesh.connectionsMax +
    mesh.onDemandMax +
    MESH_UNFINISHED +
    2 * (QUICK_CHECKS + SLOW_CHECKS) +
    2 * DNS_CLIENTS
  const part = Math.min(1, shared / 2 / others)
  const left = Math.floor(shared - others * part)
  const httpClients = Math.min(HTTP_CLIENTS_MAX, left)
  const carried = Math.max(httpClients, left - httpClients)
  return {
    httpClients,
    dnsClients: Math.ceil(DNS_CLIENTS * part),
    checks: { quickMax: Math.ceil(QUICK_CHECKS * part), slowMax: Math.ceil(SLOW_CHECKS * part) },
    carried: {
      connections: Math.ceil(carried / 4),
      relayed: Math.ceil(carried / 24),
      listeners: Math.ceil(carried / 6),
      flows: Math.ceil(carried / 12),
    },
  }
}

/**
 * How many files this process may have open: Node has raised the limit as far as it may. Warns if they are few.
 * @throws OpenFilesError if they are too few to work at all
 */
export function openFilesMax(log: Logger, limit: number = readLimit()): number {
  if (limit < OPEN_FILES_MIN) throw new OpenFilesError(limit)
  if (limit < OPEN_FILES_FEW) log.warn(`this process may have only ${limit} open files: ${RAISE_OPEN_FILES}`)
  return limit
}

function readLimit(): number {
  let limit: string | number | undefined
  try {
    limit = /^Max open files\s+(\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]
  } catch {
    // Not Linux. The report takes some 15 ms.
    const report = process.report.getReport() as { userLimits?: { open_files?: { soft?: string | number } } }
    limit = report.userLimits?.open_files?.soft
  }
  const number = Number(limit)
  // "unlimited", or a system without such a limit.
  return Number.isNaN(number) ? Number.POSITIVE_INFINITY : number
}
