/* A repository has the folders and the names of a real one. Its files are encrypted too, but in a format of their own. */

import { createCipheriv, createDecipheriv, hash, randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Process } from '../../kernel/process.ts'
import { type Backend, backendOf, type FileType, handleOf, type Listed } from './backends.ts'
import { complaintOf, Failure, warn } from './run.ts'

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16
const KEY_DERIVATION_MS = 400
const RETRIES = { count: 10, firstMs: 500, factor: 1.5 }

/** The name of a file or a blob with this content. */
export function idOf(content: Buffer): string {
  return hash('sha256', content)
}

function sealed(key: Buffer, plain: Buffer): Buffer {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, key, nonce)
  return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()])
}

function unsealed(key: Buffer, bytes: Buffer): Buffer | null {
  try {
    const nonce = bytes.subarray(0, NONCE_BYTES)
    const cipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES })
    cipher.setAuthTag(bytes.subarray(-TAG_BYTES))
    return Buffer.concat([cipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), cipher.final()])
  } catch {
    return null
  }
}

/** The files of the repository that the environment names. A call that fails is repeated for about a minute. All methods throw Failure. */
export class Repository {
  /** After a signal, restic changes nothing more, except that it removes its lock. */
  isInterrupted = false
  readonly #process: Process
  readonly #backend: Backend
  #key = randomBytes(32)

  constructor(process: Process) {
    this.#process = process
    this.#backend = backendOf(process.host.world, process.env.RESTIC_REPOSITORY ?? '')
  }

  async create(): Promise<void> {
    if (await this.#backend.hasConfig())
      throw new Failure('Fatal: create repository failed: Fatal: config file already exists')
    await this.#backend.create()
    const key = sealed(await this.#keyOfPassword(), this.#key)
    await this.save('keys', key)
    await this.save('config', this.seal(Buffer.from(JSON.stringify({ version: 2, id: idOf(key) }))))
  }

  /** Finds the key for the password, and returns the configuration. */
  async open(): Promise<unknown> {
    const problem = await this.#backend
      .hasConfig()
      .then((has) => has || '<config/> does not exist', complaintOf)
    if (problem !== true) throw new Failure(`Fatal: unable to open config file: ${problem}`)
    for (const { name } of await this.list('keys')) {
      const key = unsealed(await this.#keyOfPassword(), await this.load('keys', name))
      if (key === null) continue
      this.#key = Buffer.from(key)
      return await this.loadJson('config', '')
    }
    throw new Failure('Fatal: wrong password or no key found')
  }

  seal(plain: Buffer): Buffer {
    return sealed(this.#key, plain)
  }

  unseal(bytes: Buffer): Buffer {
    const plain = unsealed(this.#key, bytes)
    if (plain === null) throw new Failure('ciphertext verification failed')
    return plain
  }

  list(type: FileType): Promise<readonly Listed[]> {
    return this.#repeat(`List(${type})`, () => this.#backend.list(type))
  }

  load(type: FileType, name: string): Promise<Buffer> {
    return this.#repeat(`Load(${handleOf(type, name)}, 0, 0)`, () => this.#backend.load(type, name))
  }

  async loadJson<Value>(type: FileType, name: string): Promise<Value> {
    const bytes = await this.load(type, name)
    if (type !== 'config' && idOf(bytes) !== name)
      throw new Failure(`load ${handleOf(type, name)}: invalid data returned`)
    return JSON.parse(this.unseal(bytes).toString())
  }

  /** Returns the name of the new file. */
  async save(type: FileType, content: Buffer): Promise<string> {
    const name = type === 'config' ? '' : idOf(content)
    await this.#change(`Save(${handleOf(type, name)})`, type, () => this.#backend.save(type, name, content))
    return name
  }

  saveJson(type: FileType, value: unknown): Promise<string> {
    return this.save(type, this.seal(Buffer.from(JSON.stringify(value))))
  }

  remove(type: FileType, name: string): Promise<void> {
    return this.#change(`Remove(${handleOf(type, name)})`, type, () => this.#backend.remove(type, name))
  }

  async #keyOfPassword(): Promise<Buffer> {
    const { env, host } = this.#process
    await sleep(KEY_DERIVATION_MS)
    return hash('sha256', env.RESTIC_PASSWORD || host.world.refuse('restic without a password'), 'buffer')
  }

  #change(what: string, type: FileType, call: () => Promise<void>): Promise<void> {
    return this.#repeat(what, () => (this.isInterrupted && type !== 'locks' ? new Promise(() => {}) : call()))
  }

  async #repeat<Result>(what: string, call: () => Promise<Result>): Promise<Result> {
    for (let failures = 0; failures < RETRIES.count; failures++) {
      try {
        return await call()
      } catch (error) {
        const pauseMs = Math.round(RETRIES.firstMs * RETRIES.factor ** failures * (0.5 + Math.random()))
        warn(this.#process, `${what} returned error, retrying after ${pauseMs}ms: ${complaintOf(error)}`)
        await sleep(pauseMs)
      }
    }
    return await call()
  }
}
