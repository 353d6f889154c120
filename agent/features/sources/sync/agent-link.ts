import type { Blob, BlobReader } from '../../../../providers/sources/blobs.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import {
  MANIFEST_BLOB_BYTES_MAX,
  type Manifest,
  readManifest,
} from '../../../../providers/sources/manifest.ts'
import type { TargetReport } from '../../../../providers/sources/source.ts'
import { decodeBlobs, encodeHashes } from '../../../../providers/sources/transfer/frames.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import { shorten } from '../../../../runtime/text.ts'
import { type ApiClient, readAll } from '../../../cli/api-client.ts'
import { NotAnAgentError } from '../../../cli/errors.ts'
import type { SourceCopyState, TargetRequest } from '../api/sync-answers.ts'
import { call, pathOf, refusalOf } from '../cli/calls.ts'

const HASHES_AT_ONCE = 8192
const ANSWER_MS = 15_000
/** An agent that sends nothing of the blobs for so long is given up. */
const SILENCE_MS_MAX = 60_000
const REPORT_MS = 3000

/** One source, as the agent of this host gives it out. All calls throw CliError, and those for content also SourceError. */
export class AgentLink implements BlobReader {
  readonly #api: ApiClient
  readonly #source: string

  constructor(api: ApiClient, source: string) {
    this.#api = api
    this.#source = source
  }

  /** What the host has. With a `tag` it waits up to `waitMs` for another answer. */
  async state(
    {
      tag,
      waitMs = 0,
      consistent = false,
    }: { tag?: string | undefined; waitMs?: number; consistent?: boolean },
    signal: AbortSignal,
  ): Promise<SourceCopyState> {
    const query = { tag, waitMs: String(Math.ceil(waitMs)), consistent: String(consistent) }
    const request = { query, signal, timeoutMs: Math.ceil(waitMs) + ANSWER_MS }
    const state = await call<SourceCopyState>(this.#api, pathOf(this.#source, 'copy'), request)
    if (typeof fieldsOf(state).tag !== 'string') throw new NotAnAgentError(this.#api.address)
    return state
  }

  /** It asks only for the pages that `known` lacks. */
  manifest(id: string, known: Manifest | null, signal: AbortSignal): Promise<Manifest> {
    const read = async (hashes: readonly string[]): Promise<readonly Buffer[]> => {
      const blobs: Buffer[] = []
      for await (const { bytes, content } of this.#read(hashes, true, signal)) {
        if (bytes > MANIFEST_BLOB_BYTES_MAX)
          throw new SourceError('SRC_REFUSED', 'the list of its files is too large')
        blobs.push(Buffer.concat(await Array.fromAsync(content)))
      }
      return blobs
    }
    return readManifest(id, read, known)
  }

  /** It leaves the comparison with the hashes to `Releases`, which makes it in any case. */
  async *read(hashes: readonly string[], signal: AbortSignal): AsyncIterable<Blob> {
    for (let at = 0; at < hashes.length; at += HASHES_AT_ONCE)
      yield* this.#read(hashes.slice(at, at + HASHES_AT_ONCE), false, signal)
  }

  async report(
    { folder, revision, error, isOfCommand, drift }: TargetReport,
    hasStopped: boolean,
  ): Promise<void> {
    const json: TargetRequest = {
      folder,
      revision,
      error: error && shorten(error, 900),
      drift: drift && { count: drift.count, paths: drift.paths.map((path) => shorten(path, 200)) },
      hasStopped,
    }
    const send = (body: TargetRequest) =>
      call(this.#api, pathOf(this.#source, 'targets'), { method: 'PUT', json: body, timeoutMs: REPORT_MS })
    // An agent up to 0.7.0 refuses a field that it does not know.
    if (error !== null && isOfCommand) await send({ ...json, isOfCommand }).catch(() => send(json))
    else await send(json)
  }

  async forget(folder: string): Promise<void> {
    await call(this.#api, pathOf(this.#source, 'targets'), { method: 'DELETE', query: { folder } })
  }

  async *#read(hashes: readonly string[], checksHashes: boolean, signal: AbortSignal): AsyncIterable<Blob> {
    const request = { method: 'POST', body: encodeHashes(hashes), signal } as const
    const { status, body } = await this.#api.stream(pathOf(this.#source, 'blobs'), request)
    try {
      body.setTimeout(SILENCE_MS_MAX, () => body.destroy(new Error('the agent has fallen silent')))
      if (status !== 200) throw refusalOf(this.#api, { status, body: await readAll(body, 65_536) })
      let count = 0
      for await (const blob of decodeBlobs(body, { checksHashes })) {
        if (blob.hash !== hashes[count++])
          throw new NotAnAgentError(this.#api.address, 'it sends other files')
        yield blob
      }
    } finally {
      body.destroy()
    }
  }
}
