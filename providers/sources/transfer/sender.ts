import type { Socket } from 'node:net'
import type { Logger } from 'pino'
import type { Timers } from '../../../runtime/clock.ts'
import type { FramedSocket } from '../../../runtime/framed-socket.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { SourceError } from '../errors.ts'
import type { BlobStore } from '../store/blob-store.ts'
import { decodeHashes, encodeBlobs, errorFrame } from './frames.ts'
import { BulkTransfers, type TransferTraffic } from './protocol.ts'

interface SenderCollaborators {
  /** Undefined if this host has nothing of a source. */
  readonly storeOf: (source: string) => BlobStore | undefined
  /** Resolves when this host has a revision of that `at` or a later one, or has waited a moment for it. */
  readonly caughtUp: (source: string, at: string) => Promise<void>
  readonly traffic: TransferTraffic
  readonly clock: Timers
  readonly log: Logger
}

export const SOCKETS_MAX = 64
/** A receiver that is slower than this loses its place. */
const BYTES_PER_MS_MIN = 16
const SLACK_MS = 120_000

/** Gives the blobs of this host to the others. */
export class BlobSender {
  readonly #with: SenderCollaborators
  readonly #bulk = new BulkTransfers()
  readonly #sockets = new Set<Socket>()

  constructor(collaborators: SenderCollaborators) {
    this.#with = collaborators
  }

  /** Answers the requests of one socket. Never rejects. */
  async serve(socket: Socket): Promise<void> {
    const wire = this.#with.traffic.add(socket)
    const closed = new AbortController()
    socket.once('close', () => closed.abort())
    const hasPlace = this.#sockets.size < SOCKETS_MAX
    if (hasPlace) this.#sockets.add(socket)
    try {
      while (!(await wire.reader.hasEnded())) {
        const request = fieldsOf(await wire.readJson())
        const hashes = await decodeHashes(wire.reader)
        if (!hasPlace) throw new SourceError('SRC_BUSY', 'too many hosts are asking for files')
        await this.#answer(request, hashes, { socket, wire, signal: closed.signal })
      }
    } catch (err) {
      this.#with.log.debug({ err }, 'files were not sent to another host')
      await wire.writeEncoded(errorFrame(err)).catch(() => {})
    } finally {
      this.#sockets.delete(socket)
      socket.destroySoon()
    }
  }

  /** Cuts all transfers. */
  stop(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  async #answer(
    { source, after }: Readonly<Record<string, unknown>>,
    hashes: readonly string[],
    {
      socket,
      wire,
      signal,
    }: { readonly socket: Socket; readonly wire: FramedSocket; readonly signal: AbortSignal },
  ): Promise<void> {
    if (typeof source !== 'string') throw new SourceError('SRC_REFUSED', 'the request names no source')
    if (typeof after === 'string') await this.#with.caughtUp(source, after)
    const store = this.#with.storeOf(source)
    await store?.load()
    const present = hashes.filter((hash) => store?.bytesOf(hash) !== undefined)
    const bytes = present.reduce((sum, hash) => sum + (store?.bytesOf(hash) ?? 0), 0)
    const timer = this.#with.clock.after(SLACK_MS + bytes / BYTES_PER_MS_MIN, () => socket.destroy())
    try {
      await this.#bulk.run(source, bytes, async () => {
        for await (const frames of encodeBlobs(store?.read(present, signal) ?? []))
          await wire.writeEncoded(frames)
      })
    } finally {
      timer.cancel()
    }
  }
}
