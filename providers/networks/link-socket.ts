import { once } from 'node:events'
import { chmod, mkdir, rename, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { SerialQueue } from '../../runtime/serial-queue.ts'
import { Channel } from './channel.ts'
import { NetworkError } from './errors.ts'
import { LINK_FILES } from './invocation.ts'
import type { Router } from './router.ts'
import type { LinkTable } from './table.ts'

const SOCKET_PATH_BYTES_MAX = 107

/**
 * The agent's end of one link: the folder that the link mounts, with the socket and the last table. The link is another user without
 * capabilities, so the modes let everybody in, and the closed parent folder keeps the users of the host out.
 */
export class LinkSocket {
  readonly folder: string
  readonly channel: Channel
  readonly #server = createServer((socket) => this.channel.attach(socket))
  readonly #files = new SerialQueue()
  #table = ''
  #written = ''

  constructor(folder: string, router: Router, onChange: () => void) {
    this.folder = folder
    this.channel = new Channel({
      onPacket: (packet) => router.fromLink(this.channel, packet),
      onDrop: () => router.counts.congested++,
      onChange,
    })
    // A link whose connection was not accepted tries again.
    this.#server.on('error', () => {})
  }

  /** Starts to listen, unless it does already. @throws NetworkError; errors of the file system */
  listen(): Promise<void> {
    return this.#files.run(async () => {
      if (this.#server.listening) return
      const path = join(this.folder, LINK_FILES.socket)
      if (Buffer.byteLength(path) > SOCKET_PATH_BYTES_MAX)
        throw new NetworkError(
          'NET_REFUSED',
          `the path ${path} is too long for a socket; use a shorter data_dir`,
        )
      await mkdir(this.folder, { recursive: true })
      await chmod(this.folder, 0o755)
      await rm(path, { force: true })
      await once(this.#server.listen({ path, writableAll: true }), 'listening')
    })
  }

  /** Sends a table to the link, and stores it for a link that starts while the agent is down. @throws errors of the file system */
  publish(table: LinkTable): Promise<void> {
    this.channel.publish(table)
    this.#table = JSON.stringify(table)
    return this.#files.run(async () => {
      const [text, path] = [this.#table, join(this.folder, LINK_FILES.table)]
      if (text === this.#written || !this.#server.listening) return
      // It needs no sync, because after a power cut no container starts before the agent.
      await writeFile(`${path}.new`, text)
      await chmod(`${path}.new`, 0o644)
      await rename(`${path}.new`, path)
      this.#written = text
    })
  }

  /** Stops listening. The folder must stay while a link has mounted it. @throws errors of the file system */
  close(removesFolder: boolean): Promise<void> {
    return this.#files.run(async () => {
      this.#server.close()
      this.channel.close()
      this.#written = ''
      if (removesFolder) await rm(this.folder, { recursive: true, force: true })
    })
  }
}
