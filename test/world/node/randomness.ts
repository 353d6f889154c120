import crypto, { type KeyObject } from 'node:crypto'
import type { Process } from '../kernel/process.ts'
import { replace } from './replace.ts'

/** The bytes before a private key in PKCS #8 (RFC 8410). */
const KEY_PREFIXES: Readonly<Record<string, string>> = {
  ed25519: '302e020100300506032b657004220420',
  x25519: '302e020100300506032b656e04220420',
}

interface KeyEncodings {
  readonly publicKeyEncoding?: object
  readonly privateKeyEncoding?: object
}

function fill<View extends ArrayBufferView>(
  process: Process,
  view: View,
  offset = 0,
  size = view.byteLength - offset,
): View {
  new Uint8Array(view.buffer, view.byteOffset + offset, size).set(process.randomBytes(size))
  return view
}

function uuid(process: Process): string {
  const hex = process.randomBytes(15).toString('hex')
  return hex.replace(/(.{8})(.{4})(.{3})(.{3})(.{12})/, '$1-$2-4$3-8$4-$5')
}

function keyPair(process: Process, type: string, encodings: KeyEncodings = {}): object {
  const prefix = KEY_PREFIXES[type] ?? process.host.world.refuse(`keys of the type ${type}`)
  const key = Buffer.concat([Buffer.from(prefix, 'hex'), process.randomBytes(32)])
  const privateKey = crypto.createPrivateKey({ key, format: 'der', type: 'pkcs8' })
  const encoded = (each: KeyObject, encoding?: object): unknown =>
    encoding ? each.export(encoding as never) : each
  return {
    privateKey: encoded(privateKey, encodings.privateKeyEncoding),
    publicKey: encoded(crypto.createPublicKey(privateKey), encodings.publicKeyEncoding),
  }
}

/** Gives each process of a world random numbers and keys that follow from the seed. */
export function replaceRandomness(): void {
  replace(Math, { random: (process) => process.random() })
  replace(globalThis.crypto, { getRandomValues: fill, randomUUID: uuid })
  replace(crypto, {
    randomBytes: (process, count: number) => process.randomBytes(count),
    randomFillSync: fill,
    randomUUID: uuid,
    randomInt(process, first: number, second?: number) {
      const [min, max] = second === undefined ? [0, first] : [first, second]
      return min + (process.randomBytes(6).readUIntBE(0, 6) % (max - min))
    },
    generateKeyPairSync: keyPair,
  })
}
