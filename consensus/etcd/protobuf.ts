import { reader, writer } from 'protons-runtime'

const VARINT = 0
const BYTES = 2

type Value = number | string | Uint8Array

/** Encodes a message from its fields by number. A list is a repeated field; an inner message is its bytes. */
export function message(fields: Readonly<Record<number, Value | readonly Value[]>>): Buffer {
  const out = writer()
  for (const [field, values] of Object.entries(fields)) {
    for (const value of [values].flat()) {
      if (typeof value === 'number') out.uint32((Number(field) << 3) | VARINT).uint64(BigInt(value))
      else
        out.uint32((Number(field) << 3) | BYTES).bytes(typeof value === 'string' ? Buffer.from(value) : value)
    }
  }
  return Buffer.from(out.finish())
}

/** A decoded message. A missing field has its empty value. Numbers above 2^53, such as ids, are not exact. */
export class ProtobufFields {
  readonly #numbers: number[] = []
  readonly #bytes: Uint8Array[][] = []

  /** @throws Error if the bytes are no message */
  constructor(bytes: Uint8Array) {
    const input = reader(bytes)
    while (input.pos < input.len) {
      const tag = input.uint32()
      const field = tag >>> 3
      if ((tag & 7) === VARINT) this.#numbers[field] = Number(input.uint64())
      else if ((tag & 7) === BYTES) {
        this.#bytes[field] ??= []
        this.#bytes[field].push(input.bytes())
      } else input.skipType(tag & 7)
    }
  }

  number(field: number): number {
    return this.#numbers[field] ?? 0
  }

  bytes(field: number): Uint8Array {
    return this.#bytes[field]?.[0] ?? new Uint8Array()
  }

  text(field: number): string {
    return (this.#bytes[field] ?? []).map((bytes) => Buffer.from(bytes).toString()).join(' ')
  }

  inner(field: number): ProtobufFields {
    return new ProtobufFields(this.bytes(field))
  }

  repeated(field: number): ProtobufFields[] {
    return (this.#bytes[field] ?? []).map((bytes) => new ProtobufFields(bytes))
  }
}
