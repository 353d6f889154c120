import type { ByteKey, Command, KeyRecord, SessionSpec, StateView, StoreSize } from './types.ts'

/** Approximate bytes of a record besides its key and value. */
const RECORD_OVERHEAD_BYTES = 64

type Write = Pick<KeyRecord, 'key' | 'value'>

/** Bytes that a key counts towards the size of the store or of a restore. */
export function recordBytes({ key, value }: Write): number {
  return key.length + value.length + RECORD_OVERHEAD_BYTES
}

/** Bytes that a session counts towards the size of the store. */
export function sessionBytes({ id, name, node, ttl, nodeChecks, serviceChecks }: SessionSpec): number {
  const checks = (serviceChecks ?? []).map((check) => check.id + check.namespace)
  const texts = [id, name, node, ttl, ...nodeChecks, ...checks]
  return texts.reduce((sum, text) => sum + text.length + RECORD_OVERHEAD_BYTES, 0)
}

/** By how much a command can grow this state at most. What it deletes does not count, and neither does a restore. */
export function growthBy(command: Command, view: Pick<StateView, 'kvGet'>): StoreSize {
  if (command.type === 'session.create') return { keys: 0, bytes: sessionBytes(command.session) }
  const writes = new Map<ByteKey, Write>()
  for (const step of command.type === 'kv.txn' ? command.operations : [command]) {
    if ('value' in step) writes.set(step.key, step)
  }
  let keys = 0
  let bytes = 0
  for (const write of writes.values()) {
    const before = view.kvGet(write.key)
    if (before === undefined) keys += 1
    bytes += recordBytes(write) - (before === undefined ? 0 : recordBytes(before))
  }
  return { keys, bytes: Math.max(0, bytes) }
}

/** As `growthBy` if every key is new. It looks nothing up. */
export function growthAtWorst(command: Command): StoreSize {
  if (command.type === 'session.create') return { keys: 0, bytes: sessionBytes(command.session) }
  const growth = { keys: 0, bytes: 0 }
  for (const step of command.type === 'kv.txn' ? command.operations : [command]) {
    if (!('value' in step)) continue
    growth.keys += 1
    growth.bytes += recordBytes(step)
  }
  return growth
}
