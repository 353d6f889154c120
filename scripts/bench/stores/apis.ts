import { randomBytes } from 'node:crypto'
import { ask } from '../../../test/real/http.ts'

/** One request. */
export interface Call {
  readonly method: 'GET' | 'PUT' | 'POST'
  readonly path: string
  readonly body: Buffer
  /** One more line for `wrk` to send. */
  readonly header?: string
}

/** The same operations in the words of one interface. */
export interface Api {
  put(key: string, value: string): Call
  get(key: string, stale: boolean): Call
  /** Sets all keys in one transaction, each to a new value. */
  txn(keys: readonly string[]): Call
}

export const TXN_OPERATIONS = 64

export const keyOf = (number: number): string => `bench/${String(number).padStart(7, '0')}`
export const base64 = (text: string): string => Buffer.from(text).toString('base64')

/** A random value, so that no store can skip the write or gain much by compression. */
export function newValue(bytes = 100): string {
  return randomBytes(bytes).toString('base64url').slice(0, bytes)
}

export function jsonCall(method: Call['method'], path: string, body: object): Call {
  return { method, path, body: Buffer.from(JSON.stringify(body)) }
}

export const consulApi: Api = {
  put: (key, value) => ({ method: 'PUT', path: `/v1/kv/${key}`, body: Buffer.from(value) }),
  get: (key, stale) => ({ method: 'GET', path: `/v1/kv/${key}${stale ? '?stale' : ''}`, body: Buffer.of() }),
  txn: (keys) =>
    jsonCall(
      'PUT',
      '/v1/txn',
      keys.map((Key) => ({ KV: { Verb: 'set', Key, Value: base64(newValue()) } })),
    ),
}

export const gatewayApi: Api = {
  put: (key, value) => jsonCall('POST', '/v3/kv/put', { key: base64(key), value: base64(value) }),
  get: (key, serializable) => jsonCall('POST', '/v3/kv/range', { key: base64(key), serializable }),
  txn: (keys) =>
    jsonCall('POST', '/v3/kv/txn', {
      success: keys.map((key) => ({ requestPut: { key: base64(key), value: base64(newValue()) } })),
    }),
}

/** A field of a protocol buffer that holds bytes or a message. The numbers below are those of etcd's rpc.proto. */
export function field(number: number, ...parts: readonly (Buffer | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const head = [(number << 3) | 2]
  let rest = content.length
  for (; rest > 0x7f; rest >>>= 7) head.push((rest & 0x7f) | 0x80)
  return Buffer.concat([Buffer.of(...head, rest), content])
}

/** A call of gRPC to etcd, such as `KV/Put`. */
export function grpcCall(method: string, ...fields: readonly Buffer[]): Call {
  const body = Buffer.concat([Buffer.alloc(5), ...fields])
  body.writeUInt32BE(body.length - 5, 1)
  return { method: 'POST', path: `/etcdserverpb.${method}`, body }
}

export const grpcApi: Api = {
  put: (key, value) => grpcCall('KV/Put', field(1, key), field(2, value)),
  get: (key, serializable) => grpcCall('KV/Range', field(1, key), Buffer.of(7 << 3, Number(serializable))),
  txn: (keys) =>
    grpcCall('KV/Txn', ...keys.map((key) => field(2, field(2, field(1, key), field(2, newValue()))))),
}

/** The bytes of a call in HTTP/1.1. */
export function wire(port: number, { method, path, body, header }: Call): Buffer {
  const more = header === undefined ? '' : `${header}\r\n`
  const length = method === 'GET' ? '' : `Content-Length: ${body.length}\r\n`
  return Buffer.concat([
    Buffer.from(`${method} ${path} HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\n${more}${length}\r\n`),
    body,
  ])
}

/** Sends one call over HTTP/1.1. @throws Error unless it is answered with 200 in time */
export async function send(port: number, { method, path, body }: Call, timeoutMs = 60_000): Promise<void> {
  const { status, text } = await ask(port, path, { method, body: body.toString(), timeoutMs })
  if (status !== 200) throw new Error(`${method} ${path} answered ${status}: ${text.slice(0, 200)}`)
}

/** Makes the writes numbered `from` up to `to` in transactions from eight clients. Write n sets key n modulo `keys`. */
export async function fill(port: number, api: Api, from: number, to: number, keys = to): Promise<void> {
  let next = from
  const client = async (): Promise<void> => {
    while (next < to) {
      const length = Math.min(TXN_OPERATIONS, keys, to - next)
      await send(port, api.txn(Array.from({ length }, () => keyOf(next++ % keys))))
    }
  }
  await Promise.all(Array.from({ length: 8 }, client))
}
