import { isDeepStrictEqual } from 'node:util'
import { isBinaryRecord } from '../../../consensus/state/binary-record.ts'
import {
  CodecError,
  decodeLogRecord,
  encodeCompactLogRecord,
  encodeLogRecord,
} from '../../../consensus/state/codec.ts'
import { isCommand, isProposal } from '../../../consensus/state/command-check.ts'
import type { Command } from '../../../consensus/state/types.ts'
import { packWrites, unpackWrites } from '../../../consensus/transport/packed-writes.ts'
import { fc } from '../../fast-check.ts'
import { command, spoiled } from './commands.ts'
import { hostile } from './hostile.ts'
import type { NamedProperty } from './property.ts'

const value = Uint8Array.of(1, 2, 3)
const COMMANDS: readonly Command[] = [
  { type: 'kv.set', key: 'a', value, flags: 0n },
  { type: 'kv.set', key: 'a/\xff', value, flags: 7n, cas: 3, ttlMs: 1000 },
  { type: 'kv.acquire', key: 'a', value, flags: 1n, session: 's1' },
  { type: 'kv.delete', key: 'a', cas: 5 },
]
const STAMPS = { at: 1, origin: 'o', sequence: 2, acknowledged: 1 }
const RECORDS = COMMANDS.map((command) => encodeCompactLogRecord({ ...STAMPS, command }))
export const PACKED = packWrites({ sequences: [1, 2, 3, 4], commands: COMMANDS }) ?? new Uint8Array()

/** Undefined if `read` refuses the bytes as it should. */
function unlessRefused<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof CodecError) return undefined
    throw error
  }
}

const number = fc.oneof(fc.nat(), fc.integer({ min: 2 ** 48 - 2, max: 2 ** 48 + 1 }), fc.maxSafeNat())
const origin = fc.string({ unit: fc.constantFrom('a', 'b', '\xff', '\u0100'), maxLength: 3 })
const record = fc.record({ at: number, origin, sequence: number, acknowledged: number, command })

export const BINARY_RECORD_PROPERTIES: readonly NamedProperty[] = [
  {
    name: 'a record reads the same from its binary form as from JSON',
    property: fc.property(record, (given) =>
      isDeepStrictEqual(
        decodeLogRecord(encodeCompactLogRecord(given)),
        decodeLogRecord(encodeLogRecord(given)),
      ),
    ),
  },
  {
    name: 'whatever the leader takes is still a proposal when it is read from the log',
    property: fc.property(
      spoiled(record),
      (given) =>
        !isProposal(given) || isProposal(decodeLogRecord(encodeCompactLogRecord({ ...given, at: 1 }))),
    ),
  },
  {
    name: 'a binary record is refused as such, or is a proposal that JSON can hold',
    property: fc.property(hostile(RECORDS, 'bytes').filter(isBinaryRecord), (bytes) => {
      const read = unlessRefused(() => decodeLogRecord(bytes))
      return (
        read === undefined ||
        (isProposal(read) && isDeepStrictEqual(decodeLogRecord(encodeLogRecord(read)), read))
      )
    }),
  },
  {
    name: 'packed writes are refused as such, or are commands',
    property: fc.property(
      hostile([PACKED], 'bytes'),
      (bytes) => unlessRefused(() => unpackWrites(bytes))?.commands.every(isCommand) ?? true,
    ),
  },
]
