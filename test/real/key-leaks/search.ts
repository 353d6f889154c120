import { createPrivateKey } from 'node:crypto'
import { gunzipSync } from 'node:zlib'

const PIECE_BYTES = 16
/** PEM in base64 in an archive takes three. */
const DEPTH_MAX = 4
const GZIP = Buffer.of(0x1f, 0x8b)

/** Pieces of the numbers that make a key private. They are the same in PKCS #1, PKCS #8, SEC 1 and JWK. */
export function piecesOfKey(pem: string): readonly Buffer[] {
  const { d, p, q } = createPrivateKey(pem).export({ format: 'jwk' })
  return [d, p, q].flatMap((number) => (number ? piecesOf(Buffer.from(number, 'base64url')) : []))
}

/** Both ends of a secret, so that it is found even if a block of a file or a shortened message cuts it. */
export function piecesOf(secret: Buffer): readonly Buffer[] {
  return [secret.subarray(0, PIECE_BYTES), secret.subarray(-PIECE_BYTES)]
}

/** The names of the secrets of which a piece is in these bytes: as it is, or in gzip, base64, hex or a list of numbers, also nested. */
export function secretsIn(bytes: Buffer, secrets: Readonly<Record<string, readonly Buffer[]>>): string[] {
  const all = Buffer.concat([...readings(bytes, DEPTH_MAX)])
  return Object.keys(secrets).filter((name) => secrets[name]?.some((piece) => all.includes(piece)))
}

function* readings(bytes: Buffer, depth: number): Generator<Buffer> {
  yield bytes
  if (depth === 0) return
  if (bytes.subarray(0, 2).equals(GZIP)) return yield* readings(gunzipSync(bytes), depth - 1)
  const text = bytes.toString('latin1')
  const unbroken = text.replace(/\\+[rn]|[\r\n]/g, '')
  const [base64, hex] = [unbroken.match(/[\w+/-]{24,}/g) ?? [], unbroken.match(/[\da-f]{32,}/gi) ?? []]
  // A word may stand directly before the encoded text, so each start is tried.
  const decoded = [
    ...[0, 1, 2, 3].flatMap((skip) => base64.map((run) => Buffer.from(run.slice(skip), 'base64'))),
    ...[0, 1].flatMap((skip) => hex.map((run) => Buffer.from(run.slice(skip), 'hex'))),
    ...(text.match(/(?:\d{1,3}[, ]){16,}/g) ?? []).map((run) => Buffer.from(run.split(/[, ]/).map(Number))),
  ]
  if (decoded.length > 0) yield* readings(Buffer.concat(decoded), depth - 1)
}
