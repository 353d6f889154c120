import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { generateClusterKey } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { CliError } from '../errors.ts'

/** The folder with the state of the development cluster. */
export interface DevFolder {
  readonly path: string
  /** True if a development cluster has run here before. */
  readonly reused: boolean
  /** How many nodes founded the cluster. */
  readonly firstNodes: number
  /** How many nodes run this time. */
  readonly nodes: number
  /** The unix socket of a node. Null in a kept folder, whose file system may have no sockets, and if the path is too long. */
  socketOf(node: string): string | null
  /** Removes the folder if it is a temporary one. */
  close(): void
}

/** The bound of macOS, which is lower than that of Linux. */
const SOCKET_BYTES_MAX = 103

interface Recorded {
  readonly firstNodes: number
  readonly nodes: number
}

/**
 * Opens a kept folder, or creates a temporary one if `path` is null. `nodes` null = as many as before, or 3 at first. Every
 * file is written under another name and renamed, so that a folder opens again after a crash at any moment.
 * @throws CliError if there would be fewer nodes than before (the missing ones may be needed for a quorum), or if the folder
 *   contains something else
 */
export async function openFolder(path: string | null, nodes: number | null): Promise<DevFolder> {
  const folder = path === null ? mkdtempSync(join(tmpdir(), 'constellation-dev-')) : resolve(path)
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const recorded = readRecord(join(folder, 'dev.json'))
  const count = nodes ?? recorded?.nodes ?? 3
  if (recorded !== null && count < recorded.nodes) {
    throw new CliError(
      'CLI_USAGE',
      `${folder} holds a cluster of ${recorded.nodes} nodes; --nodes may grow, but not shrink to ${count}`,
    )
  }
  const keyFile = join(folder, 'cluster.key')
  if (!existsSync(keyFile)) await replaceFile(keyFile, `${generateClusterKey()}\n`)
  const firstNodes = recorded?.firstNodes ?? count
  await replaceFile(join(folder, 'dev.json'), `${JSON.stringify({ firstNodes, nodes: count })}\n`)
  return {
    path: folder,
    reused: recorded !== null,
    firstNodes,
    nodes: count,
    socketOf(node) {
      const socket = resolve(folder, `${node}.sock`)
      return path === null && Buffer.byteLength(socket) <= SOCKET_BYTES_MAX ? socket : null
    },
    close() {
      if (path === null) rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
    },
  }
}

function readRecord(file: string): Recorded | null {
  let text: string
  try {
    text = readFileSync(file, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw error
  }
  const { firstNodes, nodes } = fieldsOf(parseJson(text))
  if (isCount(firstNodes) && isCount(nodes) && firstNodes <= nodes) return { firstNodes, nodes }
  throw new CliError('CLI_FAILED', `${file} was not written by constellation dev; choose another --data-dir`)
}

function isCount(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 1
}
