import t from 'tap'
import { isBinaryRecord, type KeyCommand } from '../../../consensus/state/binary-record.ts'
import { decodeLogRecord, encodeCompactLogRecord } from '../../../consensus/state/codec.ts'
import { asJsonEntries } from '../../../consensus/state/json-entries.ts'
import type { LogRecord } from '../../../consensus/state/types.ts'

const STAMPS = { at: 1, origin: 'o', sequence: 2, acknowledged: 2 ** 48 - 1 }
const HEAD = '000000000001 000000000002 ffffffffffff 00016f 00026bff'
const key = 'k\xff'
const value = Uint8Array.of(0xab)
const SET = { type: 'kv.set', key, value, flags: 0n } as const

/** A field that is added to one of these commands stops the compiler here, until the binary form has a place for it. */
const STORED: readonly (readonly [Required<KeyCommand>, string])[] = [
  [
    { ...SET, flags: 2n ** 64n - 2n, cas: 0, ttlMs: 256 },
    `030007 ${HEAD} fffffffffffffffe 000000000000 000000000100 ab`,
  ],
  [{ type: 'kv.acquire', key, value, flags: 0n, session: 's' }, `030100 ${HEAD} 000173 ab`],
  [{ type: 'kv.release', key, value, flags: 1n, session: '' }, `030201 ${HEAD} 0000 0000000000000001 ab`],
  [{ type: 'kv.delete', key, cas: 9 }, `030302 ${HEAD} 000000000009`],
]

t.test('the bytes of each command stay what logs hold', async (t) => {
  for (const [command, hex] of [...STORED, [SET, `030000 ${HEAD} ab`] as const]) {
    const stored = Buffer.from(hex.replaceAll(' ', ''), 'hex')
    t.same(Buffer.from(encodeCompactLogRecord({ ...STAMPS, command })), stored, command.type)
    t.strictSame(decodeLogRecord(stored), { ...STAMPS, command })
  }
})

t.test('what the form cannot hold exactly stays JSON', async (t) => {
  const others: Record<string, Partial<LogRecord>> = {
    'another command': { command: { type: 'kv.deleteTree', prefix: '' } },
    'a fraction': { command: { ...SET, ttlMs: 0.5 } },
    'a negative index': { command: { ...SET, cas: -1 } },
    'a large number': { sequence: 2 ** 48 },
    'a long key': { command: { ...SET, key: 'k'.repeat(65_536) } },
    'a wide character': { command: { ...SET, type: 'kv.acquire', session: '\u0100' } },
  }
  for (const [why, fields] of Object.entries(others)) {
    const record = { ...STAMPS, command: SET, ...fields }
    const bytes = encodeCompactLogRecord(record)
    t.notOk(isBinaryRecord(bytes), why)
    t.strictSame(decodeLogRecord(bytes), record)
  }
})

t.test('a record that is cut, goes on, or has unknown parts is refused', async (t) => {
  const good = encodeCompactLogRecord({ ...STAMPS, command: { type: 'kv.delete', key, cas: 9 } })
  const cut = Array.from(good, (_, end) => good.subarray(0, end))
  for (const bytes of [...cut, Uint8Array.of(...good, 0), good.with(1, 4), good.with(2, 3), good.with(2, 10)])
    t.throws(() => decodeLogRecord(bytes), { code: 'CST_CODEC' })
})

t.test('a value does not keep the memory of the log alive', async (t) => {
  const { command } = decodeLogRecord(encodeCompactLogRecord({ ...STAMPS, command: SET }))
  t.equal('value' in command && command.value.buffer.byteLength, 1)
})

t.test('entries that grow much as JSON are not all put into one message', async (t) => {
  const data = encodeCompactLogRecord({ ...STAMPS, command: { ...SET, key: '\0'.repeat(60_000) } })
  const converted = asJsonEntries(Array.from({ length: 17 }, (_, index) => ({ index, data })))
  t.same(
    converted.map(({ index }) => index),
    [0, 1, 2, 3],
  )
})
