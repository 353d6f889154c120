import { randomUUID } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { encodeRecord } from '../state/codec.ts'
import { StateMachine } from '../state/state-machine.ts'
import { below, type Change, type Keyspace } from './keyspace.ts'
import { folderOf, type Group, HEAD, headValue, type Position, SNAPSHOT, sortable } from './layout.ts'

const CHUNK_BYTES = 512 << 10
const CHUNKS_PER_PAGE = 8
const RECORDS_PER_TURN = 500
const LENGTH_BYTES = 4

/** Everything that the log has decided up to a position. */
export interface Snapshot {
  readonly state: StateMachine
  readonly group: Group
  readonly position: Position
}

/** The value of the key `snapshot`. In the first one of a log the revision is 0, and that of the key counts. */
interface Pointer extends Omit<Snapshot, 'state'> {
  readonly folder: string
  readonly crc: number
}

/** Stores a snapshot and removes the generations before its own. Answers false, and does nothing, if a later one has begun. @throws Error */
export function saveSnapshot(keys: Keyspace, snapshot: Snapshot): Promise<boolean> {
  return publish(keys, snapshot, { when: [{ key: HEAD, value: headValue(snapshot.position) }] })
}

/** Begins a log with this state, unless somebody has written the head since it was `before`. @throws Error */
export async function openLog(
  keys: Keyspace,
  before: Position | null,
  first: Pick<Position, 'clusterId' | 'era'> & Pick<Group, 'members' | 'term'> & Pick<Snapshot, 'state'>,
): Promise<void> {
  const { clusterId, era, members, term, state } = first
  const position = { clusterId, era, generation: 0, revision: 0, count: (before?.count ?? 0) + 1 }
  const group = { members, term, leader: '', run: '', stoodAt: 0 }
  const when = [{ key: HEAD, revision: before?.revision ?? 0 }]
  await publish(keys, { state, group, position }, { when, put: { [HEAD]: headValue(position) } })
}

async function publish(
  keys: Keyspace,
  { state, group, position }: Snapshot,
  { when = [], put }: Change,
): Promise<boolean> {
  const folder = `${folderOf('chunks', position)}/${randomUUID()}`
  const discard = (): Promise<false> => keys.change({ remove: [below(folder)] }).then(() => false)
  let crc = 0
  let number = 0
  try {
    for (const chunk of chunksOf(marked(state.snapshot(), group))) {
      crc = crc32(chunk, crc)
      if ((await keys.change({ when, put: { [`${folder}/${sortable(number++)}`]: chunk } })) === null)
        return discard()
    }
  } catch (error) {
    await discard()
    throw error
  }
  const pointer = JSON.stringify({ group, position, folder, crc } satisfies Pointer)
  const remove = (['log', 'chunks'] as const).map((root) => [`${root}/`, folderOf(root, position)] as const)
  // If this throws, it may have happened, so the chunks stay. The next snapshot removes them.
  return (await keys.change({ when, put: { ...put, [SNAPSHOT]: pointer }, remove })) !== null || discard()
}

/** The newest snapshot; null if the entries after `known` still exist. @throws Error, also if it is replaced meanwhile */
export async function loadSnapshot(keys: Keyspace, known: Position | null): Promise<Snapshot | null> {
  const { found } = await keys.get(SNAPSHOT)
  if (found === undefined) throw new Error(`the snapshot below "${keys.prefix}" is missing`)
  const { group, position, folder, crc } = JSON.parse(Buffer.from(found.value).toString()) as Pointer
  if (known !== null && position.generation <= known.generation) return null
  const bytes = Buffer.concat((await keys.list(below(folder), CHUNKS_PER_PAGE)).map(({ value }) => value))
  if (crc32(bytes) !== crc) throw new Error(`the snapshot below "${keys.prefix}" is incomplete`)
  const records = recordsOf(bytes)
  // That is the mark.
  if (group.takesBatches) await records.next()
  const state = await StateMachine.restore(records)
  return { state, group, position: { ...position, revision: position.revision || found.revision } }
}

/**
 * While batches are allowed, a snapshot begins with a record that older releases refuse. They take the distance between indexes
 * and revisions as fixed, so one that skipped batches by way of snapshots could answer a read too early.
 */
function* marked(records: Iterable<Uint8Array>, { takesBatches }: Group): Generator<Uint8Array> {
  if (takesBatches) yield encodeRecord({ kind: 'batches' })
  yield* records
}

/** Each record follows its length. A record may span chunks. */
function* chunksOf(records: Iterable<Uint8Array>): Generator<Buffer> {
  let parts: Uint8Array[] = []
  let size = 0
  for (const record of records) {
    const length = Buffer.allocUnsafe(LENGTH_BYTES)
    length.writeUInt32BE(record.length)
    parts.push(length, record)
    for (size += LENGTH_BYTES + record.length; size > CHUNK_BYTES; size -= CHUNK_BYTES) {
      const all = Buffer.concat(parts)
      parts = [all.subarray(CHUNK_BYTES)]
      yield all.subarray(0, CHUNK_BYTES)
    }
  }
  yield Buffer.concat(parts)
}

async function* recordsOf(bytes: Buffer): AsyncGenerator<Uint8Array> {
  for (let at = 0, count = 1; at < bytes.length; count++) {
    const start = at + LENGTH_BYTES
    at = start + bytes.readUInt32BE(at)
    yield bytes.subarray(start, at)
    if (count % RECORDS_PER_TURN === 0) await nextTurn()
  }
}
