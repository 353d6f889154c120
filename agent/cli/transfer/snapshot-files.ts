import { createReadStream } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { readClusterKey } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { exists, replaceFile } from '../../../runtime/atomic-file.ts'
import { type Archive, readArchive } from '../../cluster/snapshot/archive.ts'
import { partOf, type RestorePart } from '../../cluster/snapshot/contents.ts'
import { type Choices, OLD_KEY_HEADER } from '../../cluster/snapshot/decision.ts'
import type { Opener } from '../../cluster/snapshot/encryption.ts'
import { ArchiveError } from '../../cluster/snapshot/errors.ts'
import type { RestoreReport } from '../../cluster/snapshot/plan.ts'
import { bytesOf, spool } from '../../cluster/snapshot/spool.ts'
import { type ApiClient, readAll } from '../api-client.ts'
import { CliError } from '../errors.ts'

/** How long the agent may be silent. A restore gets a millisecond more for each key and each KiB. */
const SILENCE_MS = 300_000
const REFUSAL_BYTES_MAX = 1 << 20

/** A snapshot file that was found whole. */
export interface CheckedFile extends Archive {
  readonly fileBytes: number
  /** The size without encryption. */
  readonly plainBytes: number
  /** The number of keys in each part that it has. */
  readonly holds: Readonly<Partial<Record<RestorePart, number>>>
}

/** The flags of `snapshot restore`. */
export interface RestoreFlags extends Omit<Choices, 'oldKeys' | 'hasPushedFiles'> {
  readonly oldKeyFile?: string
  readonly identityFile?: string
}

/** The flags of `snapshot save`. */
export interface SaveFlags {
  readonly force?: boolean
  readonly stale?: boolean
  readonly recipient?: readonly string[]
}

const AS_IT_IS: Opener = (source) => source

/** Reads and checks a snapshot file. @throws CliError */
export async function inspectFile(path: string, identityFile?: string): Promise<CheckedFile> {
  const opener = await openerOf(identityFile)
  return check(createReadStream(path), opener).catch(failure('read', path))
}

/** Saves a snapshot. The file gets its name only once it has been read back. @throws CliError */
export async function saveFile(
  api: ApiClient,
  path: string,
  { force, stale, recipient = [] }: SaveFlags,
): Promise<CheckedFile> {
  const refuseToReplace = async (): Promise<void> => {
    if (force !== true && (await exists(path)))
      throw new CliError('CLI_FAILED', `${path} exists; --force replaces it`)
  }
  const ended = new AbortController()
  const checked = Promise.withResolvers<CheckedFile>()
  try {
    await refuseToReplace()
    const { encrypt, opener } =
      recipient.length === 0
        ? { encrypt: AS_IT_IS, opener: AS_IT_IS }
        : await (await import('../../cluster/snapshot/encryption.ts')).encrypterWithOpener(recipient)
    const request = { timeoutMs: SILENCE_MS, signal: ended.signal }
    const { status, body } = await api.stream(`/v1/snapshot${stale === true ? '?stale' : ''}`, request)
    if (status !== 200) throw api.refusal({ status, body: await readAll(body, REFUSAL_BYTES_MAX) })
    await replaceFile(path, encrypt(download(api, body)), {
      async check(temporary) {
        checked.resolve(await check(createReadStream(temporary), opener))
        await refuseToReplace()
      },
    })
    return await checked.promise
  } catch (error) {
    ended.abort()
    return failure('write', path)(error as Error)
  }
}

async function* download({ address }: ApiClient, body: IncomingMessage): AsyncGenerator<Buffer> {
  const silent = setTimeout(() => body.destroy(), SILENCE_MS)
  try {
    for await (const chunk of body) {
      silent.refresh()
      yield chunk
    }
  } catch (cause) {
    throw new CliError('CLI_FAILED', `the agent at ${address} stopped sending; nothing was saved`, { cause })
  } finally {
    clearTimeout(silent)
  }
}

/** Checks a snapshot file, and has the agent restore it. An agent of 0.1.0 gives no report. @throws CliError, MeshError for the key file */
export async function restoreFile(
  api: ApiClient,
  path: string,
  flags: RestoreFlags,
): Promise<{ readonly checked: CheckedFile; readonly report: RestoreReport | null }> {
  const { access, tlsRoot, oldKeyFile } = flags
  const { query, headers } = await encodeChoices(flags)
  const opener = await openerOf(flags.identityFile)
  const file = await openToReadTwice(path).catch(failure('read', path))
  try {
    const checked = await check(bytesOf(file), opener).catch(failure('read', path))
    // An agent that has the route answers 405.
    const isOlder = (await api.send('/api/v1/snapshot')).status === 404
    if (isOlder && (access || tlsRoot || oldKeyFile || checked.holds['ttl-keys'] || checked.holds.revoked)) {
      throw new CliError(
        'CLI_FAILED',
        `the agent at ${api.address} runs an older release, which ignores keys with a TTL, revoked hosts, --access, --tls-root and --old-key-file; upgrade it first`,
      )
    }
    const answer = await api.expect(`${isOlder ? '' : '/api'}/v1/snapshot${query}`, {
      method: 'PUT',
      headers,
      body: { length: checked.plainBytes, chunks: opener(bytesOf(file)) },
      timeoutMs: SILENCE_MS + checked.meta.keys + Math.ceil(checked.stateBytes / 1024),
    })
    return { checked, report: isOlder ? null : (api.parse(answer) as RestoreReport) }
  } finally {
    await file.close()
  }
}

/** Turns the flags of a restore into the end of a URL and headers. @throws MeshError for the key file */
export async function encodeChoices(
  flags: RestoreFlags,
): Promise<{ readonly query: string; readonly headers: Readonly<Record<string, string>> }> {
  const { settings, access, tlsRoot, secrets, oldKeyFile } = flags
  const headers =
    oldKeyFile === undefined
      ? {}
      : { [OLD_KEY_HEADER]: Buffer.from(await readClusterKey(oldKeyFile)).toString('base64') }
  const query = Object.entries({ settings, access, 'tls-root': tlsRoot, secrets })
    .flatMap(([name, choice]) => (choice === undefined ? [] : `${name}=${choice}`))
    .join('&')
  return { query: query && `?${query}`, headers }
}

/** A pipe, as from a program that decrypts the snapshot, can be read only once. */
async function openToReadTwice(path: string): Promise<FileHandle> {
  const file = await open(path)
  if ((await file.stat()).isFile()) return file
  return spool(tmpdir(), file.createReadStream()).finally(() => file.close())
}

async function openerOf(identityFile: string | undefined): Promise<Opener> {
  if (identityFile === undefined) return AS_IT_IS
  const { openerFrom } = await import('../../cluster/snapshot/encryption.ts')
  return openerFrom(identityFile).catch(failure('read', identityFile))
}

async function check(source: AsyncIterable<Buffer>, opener: Opener): Promise<CheckedFile> {
  const holds: Partial<Record<RestorePart, number>> = {}
  const sizes = { fileBytes: 0, plainBytes: 0 }
  async function* counting(size: keyof typeof sizes, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      sizes[size] += chunk.length
      yield chunk
    }
  }
  const archive = await readArchive(
    counting('plainBytes', opener(counting('fileBytes', source))),
    (record) => {
      const part = partOf(record)
      if (part !== null) holds[part] = (holds[part] ?? 0) + 1
    },
  )
  return { ...archive, ...sizes, holds }
}

/** Turns an error of the file system or of the archive into one line. */
function failure(verb: 'read' | 'write', path: string): (cause: Error) => never {
  return (cause) => {
    if (cause instanceof CliError) throw cause
    const subject = cause instanceof ArchiveError ? path : `cannot ${verb} ${path}`
    throw new CliError('CLI_FAILED', `${subject}: ${cause.message}`, { cause })
  }
}
