import type { Socket } from 'node:net'
import type { Registry } from 'prom-client'
import { FramedSocket } from '../../../runtime/framed-socket.ts'
import { MetricGroup } from '../../../runtime/metrics.ts'
import { SourceError } from '../errors.ts'
import { errorOf } from './frames.ts'

/*
 * A host that lacks blobs opens a socket of the mesh to another. It sends a request and a list of hashes, and gets those of the
 * blobs that the other has. Then it may ask again.
 */

/** Names the protocol. An incompatible one gets another name. */
export const PURPOSE = 'files/1'

export interface BlobRequest {
  readonly source: string
  /** The `at` of a revision that the sender is likely to be copying itself. It waits a moment for that. */
  readonly after?: string
}

/** A transfer of more bytes than this needs one of the few places for bulk. Smaller ones never wait behind those. */
const BULK_BYTES = 4 * 2 ** 20
export const BULK_MAX = 8
export const BULK_PER_SOURCE_MAX = 3
export const STALL_MS = 30_000

/** The large transfers of a host in one direction. */
export class BulkTransfers {
  readonly #sources: string[] = []

  /** Runs a transfer of so many bytes. @throws SourceError `SRC_BUSY` at once if there are too many; what `transfer` throws */
  async run<T>(source: string, bytes: number, transfer: () => Promise<T>): Promise<T> {
    if (bytes <= BULK_BYTES) return transfer()
    if (
      this.#sources.length >= BULK_MAX ||
      this.#sources.filter((name) => name === source).length >= BULK_PER_SOURCE_MAX
    )
      throw new SourceError('SRC_BUSY', 'too many large transfers of files are under way; try again')
    this.#sources.push(source)
    try {
      return await transfer()
    } finally {
      this.#sources.splice(this.#sources.indexOf(source), 1)
    }
  }
}

/** The sockets of transfers, and the bytes that they have carried. */
export class TransferTraffic {
  readonly #open = new Set<Socket>()
  readonly #closed = { bytesRead: 0, bytesWritten: 0 }
  readonly #stallMs: number

  constructor(registry: Registry | undefined, stallMs = STALL_MS) {
    this.#stallMs = stallMs
    const group = new MetricGroup(registry, 'constellation_files_')
    group.readCounter(
      'sent_bytes_total',
      'Bytes that this host has sent to others to copy sources, without TLS.',
      () => this.sum('bytesWritten'),
    )
    group.readCounter(
      'received_bytes_total',
      'Bytes that this host has got from others to copy sources, without TLS.',
      () => this.sum('bytesRead'),
    )
  }

  sum(field: 'bytesRead' | 'bytesWritten'): number {
    return this.#open.values().reduce((sum, socket) => sum + socket[field], this.#closed[field])
  }

  /** Counts the bytes of a socket, and ends it when it stalls. */
  add(socket: Socket): FramedSocket {
    this.#open.add(socket)
    socket.once('close', () => {
      this.#open.delete(socket)
      this.#closed.bytesRead += socket.bytesRead
      this.#closed.bytesWritten += socket.bytesWritten
    })
    return new FramedSocket(socket, this.#stallMs, errorOf)
  }
}
