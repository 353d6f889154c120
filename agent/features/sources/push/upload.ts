import type { Blob } from '../../../../providers/sources/blobs.ts'
import { type Manifest, pageBlob, rootBlob } from '../../../../providers/sources/manifest.ts'
import { encodeBlobs } from '../../../../providers/sources/transfer/frames.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { countGarbage } from '../../../../runtime/garbage.ts'
import type { ApiClient, ApiRequest } from '../../../cli/api-client.ts'
import { CliError } from '../../../cli/errors.ts'
import { QUORUM_REMEDY, saysNoLeader } from '../../../cli/no-leader.ts'
import { pathOf, refusalOf } from '../cli/calls.ts'
import type { PushAnswer, PushPlan, PushTerms } from './answers.ts'
import { contentOf } from './content.ts'
import { MANIFEST_BYTES_MAX } from './limits.ts'
import type { ScannedFolder } from './scan.ts'
import type { FileToPush } from './walk.ts'

/** The agent may have to sync gigabytes, or to ask other hosts, before it answers. */
const PATIENCE_MS = 300_000
const DAY_MS = 86_400_000
const NO_LEADER = 'the cluster has no leader, so it takes no push'

/** What to push where. */
export interface Upload {
  readonly api: ApiClient
  readonly name: string
  readonly folder: ScannedFolder
  readonly manifest: Manifest
  readonly isDryRun: boolean
  onProgress(bytes: number, bytesInAll: number): void
}

/** How a push has ended. */
export interface UploadResult extends Omit<PushPlan, 'missing'> {
  /** Null after a dry run. */
  readonly source: PushAnswer['result'] | null
  /** What the agent lacked. */
  readonly upload: { readonly files: number; readonly bytes: number }
}

/** The agent lacks something that it had a moment ago, as when another push came in between. */
class Incomplete extends CliError {}

/** @throws CliError if the agent would take no push, such as without a quorum */
export function askTerms(api: ApiClient, name: string): Promise<PushTerms> {
  return ask(api, pathOf(name, 'push'), {})
}

/**
 * Sends the manifest and the files that the agent lacks, and commits them.
 * @param knownPages those that `askTerms` has answered
 * @throws CliError; SourceError for a file that cannot be read, or has changed
 */
export async function upload(task: Upload, knownPages: readonly string[]): Promise<UploadResult> {
  try {
    return await attempt(task, new Set(knownPages), false)
  } catch (error) {
    if (!(error instanceof Incomplete)) throw error
    return attempt(task, new Set(), true)
  }
}

async function attempt(
  task: Upload,
  knownPages: ReadonlySet<string>,
  recheck: boolean,
): Promise<UploadResult> {
  const { api, folder, manifest, isDryRun } = task
  const path = pathOf(task.name, `push/${manifest.id}`)
  const { missing, ...plan } = await ask<PushPlan>(api, `${path}/manifest`, {
    method: 'PUT',
    query: { 'dry-run': isDryRun, recheck },
    body: await manifestBody(manifest, knownPages),
    timeoutMs: PATIENCE_MS,
  })
  const files = filesOf(folder, missing)
  const upload = { files: files.size, bytes: files.values().reduce((sum, { size }) => sum + size, 0) }
  if (isDryRun) return { ...plan, upload, source: null }
  if (files.size > 0) await sendFiles(task, `${path}/blobs`, files, upload.bytes)
  const { result } = await ask<PushAnswer>(api, path, { method: 'POST', timeoutMs: PATIENCE_MS })
  return { ...plan, upload, source: result }
}

async function manifestBody(manifest: Manifest, knownPages: ReadonlySet<string>): Promise<Buffer> {
  const blob = (hash: string, content: Buffer): Blob => ({ hash, bytes: content.length, content: [content] })
  const pages = manifest.pages.filter(({ hash }) => !knownPages.has(hash))
  const blobs = [
    blob(manifest.id, rootBlob(manifest)),
    ...pages.map((page) => blob(page.hash, pageBlob(page))),
  ]
  const body = Buffer.concat(await Array.fromAsync(encodeBlobs(blobs)))
  if (body.length <= MANIFEST_BYTES_MAX) return body
  throw new CliError(
    'CLI_FAILED',
    `the list of the files takes more than ${MANIFEST_BYTES_MAX / 2 ** 20} MiB; push fewer files, or shorten their paths`,
  )
}

/** A file with each of these hashes, in their order. */
function filesOf(
  { files, hashes }: ScannedFolder,
  wanted: readonly string[],
): ReadonlyMap<string, FileToPush> {
  const found = new Map<string, FileToPush | undefined>(wanted.map((hash) => [hash, undefined]))
  if (found.size > 0) for (const [i, hash] of hashes.entries()) if (found.has(hash)) found.set(hash, files[i])
  if (found.values().every(Boolean)) return found as Map<string, FileToPush>
  throw new CliError('CLI_FAILED', 'the agent asks for a file that is not in the folder')
}

async function sendFiles(
  { api, folder, onProgress }: Upload,
  path: string,
  files: ReadonlyMap<string, FileToPush>,
  bytesInAll: number,
): Promise<void> {
  const stop = new AbortController()
  const stall = setTimeout(() => stop.abort(), PATIENCE_MS)
  let bytes = 0
  let failure: unknown
  const allocate = (wanted: number): Buffer => {
    stall.refresh()
    countGarbage(wanted)
    onProgress(bytes, bytesInAll)
    bytes += wanted
    return Buffer.allocUnsafe(wanted)
  }
  const blobs = files
    .entries()
    .map(([hash, file]) => ({ hash, bytes: file.size, content: contentOf(folder.top, file, allocate) }))
  const body = { chunks: encodeBlobs(blobs, (error) => (failure = error)) }
  try {
    await ask(api, path, { method: 'PUT', body, signal: stop.signal, timeoutMs: 7 * DAY_MS })
  } catch (error) {
    if (failure !== undefined) throw failure
    // Only the errors of the connection have a cause.
    if (!(error instanceof CliError) || error.cause === undefined) throw error
    const why = stop.signal.aborted ? `nothing has moved for ${PATIENCE_MS / 1000} s` : messageOf(error.cause)
    throw new CliError(
      'CLI_FAILED',
      `the upload to the agent at ${api.address} broke off (${why}), and the source is as it was; push again, which sends only the files that have not arrived`,
    )
  } finally {
    clearTimeout(stall)
    stop.abort()
  }
}

async function ask<Answer>(api: ApiClient, path: string, request: ApiRequest): Promise<Answer> {
  const response = await api.send(path, request)
  if (response.status === 200) return (response.body.length === 0 ? null : api.parse(response.body)) as Answer
  // Only the commit can leave a doubt.
  if (request.method !== 'POST' && response.status === 500 && saysNoLeader(response))
    throw new CliError('CLI_FAILED', NO_LEADER, { remedy: QUORUM_REMEDY })
  const refusal = refusalOf(api, response)
  throw response.status === 404 && request.method ? new Incomplete('CLI_FAILED', refusal.message) : refusal
}
