/* Where restic keeps its files: behind the product's REST server, or in a folder, which is how users open the same repository. */

import { once } from 'node:events'
import fs from 'node:fs/promises'
import { Agent, type IncomingMessage, request } from 'node:http'
import { basename, dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { World } from '../../kernel/world.ts'
import { Failure, reasonOf } from './run.ts'

const FOLDERS = ['data', 'index', 'keys', 'locks', 'snapshots'] as const

/** The kinds of files. That of the type `config` has the empty name. */
export type FileType = 'config' | (typeof FOLDERS)[number]

/** A file of a repository. */
export interface Listed {
  readonly name: string
  readonly size: number
}

/** All methods throw Failure. */
export interface Backend {
  create(): Promise<void>
  hasConfig(): Promise<boolean>
  list(type: FileType): Promise<readonly Listed[]>
  load(type: FileType, name: string): Promise<Buffer>
  save(type: FileType, name: string, content: Buffer): Promise<void>
  remove(type: FileType, name: string): Promise<void>
}

/** How restic names a file in its messages, such as `<data/0123456789>`. */
export function handleOf(type: FileType, name: string): string {
  return `<${type.replace(/s$/, '')}/${name.slice(0, 10)}>`
}

/** Returns the backend for a value of `RESTIC_REPOSITORY`. */
export function backendOf(world: World, location: string): Backend {
  if (location.startsWith('rest:http://')) return restBackend(location.slice('rest:'.length))
  return location.startsWith('/') ? folderBackend(location) : world.refuse(`restic with "${location}"`)
}

function restBackend(url: string): Backend {
  const agent = new Agent({ keepAlive: true })
  /** Returns null for the status 404. */
  const send = async (method: string, path: string, body?: Buffer): Promise<Buffer | null> => {
    let status: number | undefined
    try {
      const sent = request(url + path, { method, agent }).on('error', () => {})
      const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage]
      const content = await buffer(response)
      status = response.statusCode
      if (status === 200) return content
    } catch (error) {
      const isRefused = (error as NodeJS.ErrnoException).code === 'ECONNREFUSED'
      throw new Failure(`client.Do: ${isRefused ? 'connection refused' : 'connection reset by peer'}`)
    }
    if (status === 404) return null
    throw new Failure(`server response unexpected: ${status}`)
  }
  const pathOf = (type: FileType, name: string): string => (type === 'config' ? type : `${type}/${name}`)
  const demand = async (method: string, type: FileType, name: string, body?: Buffer): Promise<Buffer> => {
    const content = await send(method, pathOf(type, name), body)
    if (content === null) throw new Failure(`${handleOf(type, name)} does not exist`)
    return content
  }
  return {
    create: async () => void (await send('POST', '?create=true')),
    hasConfig: async () => (await send('HEAD', 'config')) !== null,
    list: async (type) => JSON.parse(String(await demand('GET', type, ''))),
    load: (type, name) => demand('GET', type, name),
    save: async (type, name, content) => void (await demand('POST', type, name, content)),
    remove: async (type, name) => void (await demand('DELETE', type, name)),
  }
}

function folderBackend(root: string): Backend {
  const pathOf = (type: FileType, name: string): string =>
    join(root, type, type === 'data' ? name.slice(0, 2) : '', name)
  const failed = (error: unknown): Promise<never> => Promise.reject(new Failure(reasonOf(error)))
  return {
    async create() {
      for (const type of FOLDERS) await fs.mkdir(join(root, type), { recursive: true }).catch(failed)
    },
    hasConfig: () => fs.stat(join(root, 'config')).then(Boolean, () => false),
    async list(type) {
      const files: Listed[] = []
      for (const path of await fs.readdir(join(root, type), { recursive: true }).catch(() => [])) {
        const stats = await fs.stat(join(root, type, path)).catch(() => null)
        if (stats?.isFile()) files.push({ name: basename(path), size: stats.size })
      }
      return files
    },
    load: (type, name) =>
      fs.readFile(pathOf(type, name)).catch((error) => {
        throw new Failure(`open ${pathOf(type, name)}: ${reasonOf(error)}`)
      }),
    async save(type, name, content) {
      await fs.mkdir(dirname(pathOf(type, name)), { recursive: true }).catch(failed)
      await fs.writeFile(pathOf(type, name), content, { flush: true }).catch(failed)
    },
    remove: (type, name) => fs.rm(pathOf(type, name)).catch(failed),
  }
}
