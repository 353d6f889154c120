import type { ByteKey, KvEntry } from './types.ts'

/** Keys to read and write: the table itself, or the draft of a transaction. */
export interface KeyStore {
  get(key: ByteKey): KvEntry | undefined
  put(entry: KvEntry): void
  remove(key: ByteKey): void
}

/** What locks depend on besides the keys. */
export interface LockRules {
  hasSession(id: string): boolean
  isDelayed(key: ByteKey): boolean
}

/** What all writes have in common. `index`: of the log entry. */
export interface Write {
  readonly index: number
  readonly key: ByteKey
  readonly value: Uint8Array
  readonly flags: bigint
}

/** The outcome of an attempt to lock a key. `error` is a text for the client. */
type LockOutcome = 'locked' | 'held' | 'delayed' | { readonly error: string }

/**
 * Writes a key, whoever holds it. `cas`: write only if this is its ModifyIndex, 0 = only if the key does not exist;
 * false if that fails. `ttlMs`: the key expires after this time unless it is written again with a TTL.
 */
export function setKey(
  store: KeyStore,
  { index, key, value, flags }: Write,
  { cas, ttlMs }: { readonly cas?: number | undefined; readonly ttlMs?: number | undefined } = {},
): boolean {
  const before = store.get(key)
  if (cas === 0 && before !== undefined) return false
  if (cas !== undefined && cas !== 0 && before?.modifyIndex !== cas) return false
  const entry = {
    key,
    value,
    flags,
    lockIndex: before?.lockIndex ?? 0,
    session: before?.session ?? null,
    createIndex: before?.createIndex ?? index,
    modifyIndex: index,
  }
  store.put(ttlMs === undefined ? entry : { ...entry, ttl: { ms: ttlMs, renewIndex: index } })
  return true
}

/** Locks a key for a session, or only writes it if that session already holds it. */
export function lockKey(
  store: KeyStore,
  rules: LockRules,
  { index, key, value, flags }: Write,
  session: string,
): LockOutcome {
  if (session === '') return { error: 'missing session' }
  if (!rules.hasSession(session)) return { error: `invalid session "${session}"` }
  const before = store.get(key)
  const isHeld = before?.session === session
  if (!isHeld && typeof before?.session === 'string') return 'held'
  if (!isHeld && rules.isDelayed(key)) return 'delayed'
  store.put({
    key,
    value,
    flags,
    lockIndex: (before?.lockIndex ?? 0) + (isHeld ? 0 : 1),
    session,
    createIndex: before?.createIndex ?? index,
    modifyIndex: index,
  })
  return 'locked'
}

/** Unlocks a key and writes it. False if the session does not hold it. */
export function unlockKey(
  store: KeyStore,
  { index, key, value, flags }: Write,
  session: string,
): boolean | { readonly error: string } {
  if (session === '') return { error: 'missing session' }
  const before = store.get(key)
  if (before === undefined || before.session !== session) return false
  const { lockIndex, createIndex } = before
  store.put({ key, value, flags, lockIndex, session: null, createIndex, modifyIndex: index })
  return true
}

/**
 * Deletes a key, whoever holds it. False if `cas` is given and differs from its ModifyIndex. True if there was no such
 * key.
 */
export function deleteKey(store: KeyStore, key: ByteKey, cas?: number): boolean {
  const before = store.get(key)
  if (cas !== undefined && before !== undefined && before.modifyIndex !== cas) return false
  store.remove(key)
  return true
}

/**
 * True if replacing `before` by `entry` would change nothing that a client can see, so that the index of the key stays.
 */
export function isSame(before: KvEntry, entry: KvEntry): boolean {
  return (
    before.flags === entry.flags &&
    before.session === entry.session &&
    before.lockIndex === entry.lockIndex &&
    before.ttl?.ms === entry.ttl?.ms &&
    sameBytes(before.value, entry.value)
  )
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}
