// @long
import assert from 'node:assert/strict'
import t from 'tap'
import { Watchers } from '../../../consensus/replica/watchers.ts'
import { decodeRecord } from '../../../consensus/state/codec.ts'
import { LEASE_PREFIX } from '../../../consensus/state/keys.ts'
import { CHANGES_MAX } from '../../../consensus/state/recent-changes.ts'
import { restoreCrc } from '../../../consensus/state/restore.ts'
import { recordBytes } from '../../../consensus/state/size.ts'
import type { Command, KvEntry, KvOperation } from '../../../consensus/state/types.ts'
import { safety } from '../../safety.ts'
import { seededRandom } from '../../seeded-random.ts'
import { Machine } from './machine.ts'
import { PlainKeys } from './plain-keys.ts'

const SESSIONS = ['s0', 's1', 's2']
const LETTERS = '\0a\xff'
const value = new Uint8Array()

const shown = ({ key, flags, session, lockIndex, createIndex, modifyIndex, ttl }: KvEntry): string =>
  `${key} ${flags} ${session} ${lockIndex} ${createIndex} ${modifyIndex} ${ttl?.renewIndex}`

/** Applies random commands to the state machine and to the plain keys, and compares them after each. */
class Trial {
  /** How many commands have changed too many keys to list them. */
  unlisted = 0
  readonly plain = new PlainKeys()
  readonly #m = new Machine()
  readonly #random: () => number
  readonly #keyLength: number
  #flags = 0n

  constructor(seed: number, keyLength: number) {
    this.#random = seededRandom(seed)
    this.#keyLength = keyLength
    for (const id of SESSIONS) this.#m.session(id, { behavior: 'delete' })
  }

  #below(limit: number): number {
    return Math.floor(this.#random() * limit)
  }

  #word(length: number): string {
    return Array.from({ length }, () => LETTERS[this.#below(LETTERS.length)]).join('')
  }

  #key(): string {
    if (this.#below(200) === 0) return LEASE_PREFIX + this.#word(1)
    return this.#word(this.#keyLength - (this.#below(8) === 0 ? this.#below(this.#keyLength) : 0))
  }

  #write() {
    return { key: this.#key(), value, flags: ++this.#flags }
  }

  #operation(): KvOperation {
    const kind = this.#below(20)
    if (kind < 4) return { verb: 'delete-tree', key: this.#word(this.#below(4)) }
    if (kind < 7) return { verb: 'delete', key: this.#key() }
    if (kind < 8) return { verb: 'check-not-exists', key: this.#key() }
    if (kind < 11) return { verb: 'lock', session: SESSIONS[this.#below(3)] ?? '', ...this.#write() }
    return { verb: 'set', ...this.#write() }
  }

  /** Writes up to so many keys, some with a TTL or a lock, and then deletes in one of the ways. */
  round(writes: number): void {
    const sets = Array.from({ length: this.#below(writes) }, () => ({
      verb: 'set' as const,
      ...this.#write(),
    }))
    // The results of one transaction are bounded.
    while (sets.length > 0) this.#apply({ type: 'kv.txn', operations: sets.splice(0, 25_000) })
    for (let i = 0; i < 3; i++) this.#apply({ type: 'kv.set', ...this.#write(), ttlMs: 1000 })
    const kind = this.#below(10)
    if (kind < 3) this.#apply({ type: 'kv.deleteTree', prefix: this.#word(this.#below(3)) })
    else if (kind < 8)
      this.#apply({ type: 'kv.txn', operations: Array.from({ length: 12 }, () => this.#operation()) })
    else if (kind < 9) this.#restore(this.#below(writes) >> this.#below(12))
    else {
      this.#apply({ type: 'session.destroy', id: 's0' })
      this.#m.session('s0', { behavior: 'delete' })
    }
    this.#compareState()
  }

  #apply(command: Command): void {
    const { ok } = this.#m.apply(command)
    assert.equal(ok, this.plain.apply(this.#m.index, command))
    this.#compareChanges()
  }

  #restore(count: number): void {
    const keys = [...new Set(Array.from({ length: count }, () => this.#key()))].sort()
    const records = keys.map((key) => ({ key, value, flags: this.plain.entries.get(key)?.flags ?? 0n }))
    this.#m.apply({ type: 'restore.begin', id: 'r' })
    this.#m.apply({ type: 'restore.part', id: 'r', part: 0, records })
    this.#m.apply({ type: 'restore.commit', id: 'r', parts: 1, crc: restoreCrc(records, 0) })
    this.plain.restore(this.#m.index, records)
    this.#compareChanges()
  }

  #compareChanges(): void {
    const { state, changes, index } = this.#m
    const { changed } = this.plain
    if (changes.ranges.length > 0) this.unlisted++
    const followed = state.kvChanges({ index: index - 1, ordinal: null }, '', Number.POSITIVE_INFINITY)
    assert.deepEqual(
      followed?.changes.map(({ key }) => key),
      changed.length > CHANGES_MAX ? undefined : changed,
    )
    const watchers = new Watchers(assert.ifError)
    const woken: string[] = []
    const expected: string[] = []
    for (let i = 0; i < 30; i++) {
      const [key, prefix] = [this.#key(), this.#word(this.#below(this.#keyLength + 1))]
      watchers.watch({ kind: 'key', key }, () => woken.push(`key ${key}`))
      watchers.watch({ kind: 'prefix', prefix }, () => woken.push(`prefix ${prefix}`))
      if (changed.includes(key)) expected.push(`key ${key}`)
      if (changed.some((each) => each.startsWith(prefix))) expected.push(`prefix ${prefix}`)
    }
    watchers.notify(changes)
    assert.deepEqual(woken.sort(), expected.sort())
  }

  #compareState(): void {
    const { state } = this.#m
    const { plain } = this
    const entries = plain.keysWhere(() => true).map((key) => plain.entries.get(key) as KvEntry)
    assert.deepEqual(state.kvList('').map(shown), entries.map(shown))
    const prefix = this.#word(this.#below(4))
    const inTree = entries.filter(({ key }) => key.startsWith(prefix))
    assert.equal(state.kvCount(prefix), inTree.length)
    const bytes = entries.reduce((sum, entry) => sum + recordBytes(entry), SESSIONS_BYTES)
    assert.deepEqual(state.size, { keys: entries.length, bytes })
    const expiring = [...state.expiringKeys()].map(({ key }) => key)
    assert.deepEqual(
      expiring,
      plain.keysWhere(({ ttl }) => ttl !== undefined),
    )
    for (const id of SESSIONS)
      assert.deepEqual(
        state.lockedKeys(id),
        plain.keysWhere(({ session }) => session === id),
      )
    // A look at the tombstones sorts the newest ones in, and the next round must also work without that.
    if (this.#below(2) === 0) return
    const records = [...state.snapshot()]
      .filter((_, i) => i > entries.length)
      .map((each) => Object(decodeRecord(each)))
    assert.deepEqual(records.find(({ kind }) => kind === 'marks').marks, plain.marks)
    const tombstones = [...plain.tombstones.keys()].sort().map((key) => [key, plain.tombstones.get(key)])
    assert.deepEqual(
      records.flatMap((record) => record.tombstones ?? []),
      tombstones,
    )
  }
}

const SESSIONS_BYTES = (() => {
  const m = new Machine()
  for (const id of SESSIONS) m.session(id)
  return m.state.size.bytes
})()

const SEED = Number(process.env.PROPERTY_SEED) || 1

t.test('a few keys go as if they were deleted one by one', async (t) => {
  const trial = new Trial(SEED, 3)
  t.doesNotThrow(() => {
    for (let i = 0; i < 1000; i++) trial.round(30)
  }, safety('members of two releases have the same state'))
})

t.test('so do trees with more keys than there are tombstones', async (t) => {
  const trial = new Trial(SEED, 11)
  t.doesNotThrow(() => {
    for (let i = 0; i < 16; i++) trial.round(50_000)
  }, safety('members of two releases have the same state'))
  t.ok(trial.unlisted > 0, 'some changes were too many to list')
  t.ok(trial.plain.marks.floor > 0, 'tombstones were forgotten')
})
