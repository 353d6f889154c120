import { createHash } from 'node:crypto'
import { pipeline, Readable } from 'node:stream'
import { createGunzip, createGzip } from 'node:zlib'
import type { KeyRecord } from '../../../consensus/client.ts'
import { TAR_END, tarHeader, tarPadding } from '../../../runtime/tar-header.ts'
import { ArchiveError, damaged, foreign } from './errors.ts'
import { encodeKeys, KeyDecoder, keysSize } from './key-codec.ts'
import { readTar } from './tar.ts'

/** Largest archive that is read, packed or unpacked: more than the highest `kv.store_bytes_max` can fill. */
export const ARCHIVE_BYTES_MAX = 80 * 2 ** 30

const FORMAT = 'constellation-keys'
const FORMAT_VERSION = 1
const META = 'meta.json'
const STATE = 'state.bin'
const SUMS = 'SHA256SUMS'
const FILES = [META, STATE, SUMS]
/** Bound on each part of an archive that is not state.bin. */
const OTHER_BYTES_MAX = 1 << 20
const CHUNK_BYTES = 64 << 10

const GZIP_MAGIC = Buffer.of(0x1f, 0x8b)
const AGE_MAGIC = 'age-encryption.org/'

type Chunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/** What an archive says about itself. */
export interface ArchiveMeta {
  /** Index of the last log entry that the keys include. */
  readonly index: number
  readonly term: number
  /** When it was made, ISO 8601. */
  readonly created: string
  readonly clusterId: string | null
  /** Name of the cluster. */
  readonly cluster: string
  /** Name of the node that made it. */
  readonly node: string
  readonly keys: number
  /** The highest ModifyIndex of all keys; 0 without keys. */
  readonly modifyIndex: number
  /** The level that its records need (`agent/cluster/levels`). Archives before 0.3.0 lack it. */
  readonly level?: number
}

/** An archive that was read and found complete. */
export interface Archive {
  readonly meta: ArchiveMeta
  /** Bytes of keys, values and flags, unpacked. */
  readonly stateBytes: number
  /** False for an archive of 0.1.0, which left out keys with a TTL, revoked hosts and autopilot. */
  readonly isFull: boolean
}

/**
 * A gzip'd tar of meta.json, state.bin and SHA256SUMS. This is the container of Consul's snapshots, so that `consul snapshot
 * save` accepts it: it checks names, sums and the size in meta.json. The format of state.bin is our own (`key-codec.ts`). Errors
 * destroy the stream.
 */
export function writeArchive(meta: Omit<ArchiveMeta, 'keys'>, records: readonly KeyRecord[]): Readable {
  return pipeline(
    Readable.from(tarOf(meta, records), { objectMode: false }),
    createGzip({ chunkSize: CHUNK_BYTES }),
    () => {
      // The reader of the stream gets its error.
    },
  )
}

async function* tarOf(
  about: Omit<ArchiveMeta, 'keys'>,
  records: readonly KeyRecord[],
): AsyncGenerator<Buffer> {
  const size = keysSize(records)
  const mtime = Math.floor(Date.parse(about.created) / 1000)
  const meta = Buffer.from(`${JSON.stringify(metaJson({ ...about, keys: records.length }, size))}\n`)
  yield* entry(META, meta, mtime)
  yield Buffer.from(tarHeader(STATE, size, mtime))
  const hash = createHash('sha256')
  for (const chunk of chunked(encodeKeys(records))) {
    hash.update(chunk)
    yield chunk
  }
  yield Buffer.from(tarPadding(size))
  const sums = `${sha256(meta)}  ${META}\n${hash.digest('hex')}  ${STATE}\n`
  yield* entry(SUMS, Buffer.from(sums), mtime)
  yield Buffer.from(TAR_END)
}

function* entry(name: string, bytes: Buffer, mtime: number): Generator<Buffer> {
  yield Buffer.concat([tarHeader(name, bytes.length, mtime), bytes, tarPadding(bytes.length)])
}

/** Joins small pieces, because each would cost a call of the compressor. */
function* chunked(pieces: Iterable<Buffer>): Generator<Buffer> {
  let chunk: Buffer[] = []
  let bytes = 0
  for (const piece of pieces) {
    chunk.push(piece)
    bytes += piece.length
    if (bytes < CHUNK_BYTES) continue
    yield Buffer.concat(chunk)
    chunk = []
    bytes = 0
  }
  if (bytes > 0) yield Buffer.concat(chunk)
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}

/** First the fields that Consul's tools read, then ours. */
function metaJson(meta: ArchiveMeta, size: number): Record<string, unknown> {
  return {
    Version: 1,
    ID: `${meta.term}-${meta.index}-${Date.parse(meta.created)}`,
    Index: meta.index,
    Term: meta.term,
    Peers: '',
    Configuration: { Servers: [] },
    ConfigurationIndex: 0,
    Size: size,
    Format: FORMAT,
    FormatVersion: FORMAT_VERSION,
    Created: meta.created,
    ClusterID: meta.clusterId,
    Cluster: meta.cluster,
    Node: meta.node,
    Keys: meta.keys,
    ModifyIndex: meta.modifyIndex,
    Level: meta.level,
    Full: true,
  }
}

/**
 * Reads an archive and checks all of it: sums, sizes, and every record. It keeps no record, but shows each to `onRecord`. Use
 * nothing of an archive that this refuses.
 * @throws ArchiveError, and what reading `source` or `onRecord` throws
 */
export async function readArchive(
  source: Uint8Array | Chunks,
  onRecord?: (record: KeyRecord) => void,
): Promise<Archive> {
  const batches = readRecords(source instanceof Uint8Array ? [source] : source)
  for (;;) {
    const next = await batches.next()
    if (next.done === true) return next.value
    try {
      for (const record of next.value) onRecord?.(record)
    } catch (error) {
      await batches.throw(error)
    }
  }
}

/** Reads what an archive of ours says about itself at its beginning. Nothing is checked. @throws as `readArchive`, SyntaxError */
export async function peekMeta(
  source: Chunks,
): Promise<{ clusterId: string; keys: number; modifyIndex: number }> {
  for await (const { name, size, content } of filesOf(source)) {
    if (name !== META || size > OTHER_BYTES_MAX) break
    const { ClusterID, Keys, ModifyIndex } = JSON.parse(String(Buffer.concat(await Array.fromAsync(content))))
    return { clusterId: String(ClusterID), keys: Number(Keys), modifyIndex: Number(ModifyIndex) }
  }
  throw foreign(`it does not begin with ${META}`)
}

/** The records of an archive in batches. The sums are checked after the last one. @throws as `readArchive` */
export async function* readRecords(source: Chunks): AsyncGenerator<readonly KeyRecord[], Archive> {
  const texts = new Map<string, Buffer>()
  const hash = createHash('sha256')
  const decoder = new KeyDecoder()
  let stateBytes: number | undefined
  let keys = 0
  for await (const { name, size, content } of filesOf(source)) {
    if (name !== STATE) {
      if (size > OTHER_BYTES_MAX) throw foreign(`it holds a large file ${JSON.stringify(name)}`)
      texts.set(name, Buffer.concat(await Array.fromAsync(content)))
      continue
    }
    if (size >= ARCHIVE_BYTES_MAX) throw tooLarge()
    stateBytes = size
    // meta.json can tell whose snapshot this is, which helps more than a complaint about state.bin.
    if (texts.has(META)) parseMeta(String(texts.get(META)), size)
    for await (const piece of content) {
      hash.update(piece)
      const records = decoder.push(piece)
      keys += records.length
      yield records
    }
  }
  const [meta, sums] = [texts.get(META), texts.get(SUMS)]
  if (meta === undefined || stateBytes === undefined || sums === undefined) {
    throw foreign(`it does not hold ${FILES.join(', ')}`)
  }
  const expected = `${sha256(meta)}  ${META}\n${hash.digest('hex')}  ${STATE}\n`
  if (sortedLines(sums.toString('latin1')) !== sortedLines(expected)) {
    throw damaged('its checksums are wrong')
  }
  const archive = parseMeta(meta.toString('utf8'), stateBytes)
  decoder.end()
  if (keys !== archive.meta.keys) throw damaged(`it holds ${keys} of ${archive.meta.keys} keys`)
  return archive
}

async function* filesOf(source: Chunks): ReturnType<typeof readTar> {
  const unpacked = unpack(source)
  try {
    yield* readTar(unpacked, FILES.length)
    // The checksum of gzip comes after the end of the tar.
    let rest = 0
    for await (const { length } of unpacked) {
      rest += length
      if (rest > OTHER_BYTES_MAX) throw damaged('it goes on behind its end')
    }
  } finally {
    await unpacked.return(undefined)
  }
}

async function* unpack(source: Chunks): AsyncGenerator<Buffer> {
  try {
    yield* pipeline(gzipOnly(source), createGunzip({ chunkSize: CHUNK_BYTES }), () => {
      // Its reader gets the error.
    })
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (!String(code).startsWith('Z_')) throw error
    throw damaged(code === 'Z_BUF_ERROR' ? 'it is cut short' : message, error)
  }
}

async function* gzipOnly(source: Chunks): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of source) {
    if (bytes + chunk.length > ARCHIVE_BYTES_MAX) throw tooLarge()
    if (bytes === 0 && String.fromCharCode(...chunk.subarray(0, AGE_MAGIC.length)) === AGE_MAGIC)
      throw new ArchiveError(
        'SNP_ENCRYPTED',
        'the snapshot is encrypted with age; pass your key as --identity-file',
      )
    if (GZIP_MAGIC.subarray(bytes, bytes + chunk.length).some((byte, at) => byte !== chunk[at])) break
    bytes += chunk.length
    yield chunk
  }
  if (bytes < GZIP_MAGIC.length) throw foreign('it is not compressed with gzip')
}

function tooLarge(): ArchiveError {
  return new ArchiveError('SNP_TOO_LARGE', `the snapshot is larger than ${ARCHIVE_BYTES_MAX} bytes`)
}

function sortedLines(text: string): string {
  return text.trimEnd().split('\n').toSorted().join('\n')
}

function parseMeta(text: string, stateBytes: number): Archive {
  let value: Readonly<Record<string, unknown>>
  try {
    value = JSON.parse(text)
  } catch (error) {
    throw damaged('meta.json cannot be read', error)
  }
  if (value?.Format !== FORMAT) {
    throw foreign(value?.Version === 1 ? 'it looks like one of Consul' : 'meta.json names another format')
  }
  if (value.FormatVersion !== FORMAT_VERSION) {
    throw foreign(`it has version ${String(value.FormatVersion)}, this program knows ${FORMAT_VERSION}`)
  }
  if (value.Size !== stateBytes) throw damaged(`state.bin has ${stateBytes} of ${String(value.Size)} bytes`)
  const number = (name: string): number => {
    const found = value[name]
    if (typeof found !== 'number' || !Number.isSafeInteger(found) || found < 0) {
      throw damaged(`meta.json has no ${name}`)
    }
    return found
  }
  const textOf = (name: string): string => {
    const found = value[name]
    if (typeof found !== 'string') throw damaged(`meta.json has no ${name}`)
    return found
  }
  const meta = {
    index: number('Index'),
    term: number('Term'),
    created: textOf('Created'),
    clusterId: value.ClusterID === null ? null : textOf('ClusterID'),
    cluster: textOf('Cluster'),
    node: textOf('Node'),
    keys: number('Keys'),
    modifyIndex: number('ModifyIndex'),
    ...(value.Level !== undefined && { level: number('Level') }),
  }
  return { meta, stateBytes, isFull: value.Full === true }
}
