import { createHmac, createPublicKey, hash, type KeyObject, verify } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { fieldsOf, isObject, parseJson } from '../../../../../runtime/json.ts'
import { demand } from './refusal.ts'

// Nothing here uses the client's code or its ASN.1 packages, so that a mistake there does not cancel out.

const CURVES: Readonly<Record<string, string>> = {
  ES256: 'prime256v1',
  ES384: 'secp384r1',
  ES512: 'secp521r1',
}
/** The hash and the kind of key, by the object identifier of a signature algorithm. */
const ALGORITHMS: Readonly<Record<string, readonly [string, string]>> = {
  '2a864886f70d01010b': ['sha256', 'rsa'],
  '2a8648ce3d040302': ['sha256', 'ec'],
  '2a8648ce3d040303': ['sha384', 'ec'],
  '2a8648ce3d040304': ['sha512', 'ec'],
}
const EXTENSION_REQUEST = '2a864886f70d01090e'
const ALTERNATIVE_NAMES = '551d11'

export type Fields = Readonly<Record<string, unknown>>

/** A JSON Web Signature that is not verified yet. */
export interface Signed {
  readonly header: Fields
  /** Null if it is empty. */
  readonly payload: Fields | null
  readonly input: Buffer
  readonly signature: Buffer
}

export function readSigned(value: unknown): Signed {
  const jws = fieldsOf(value)
  demand(Object.keys(jws).sort().join() === 'payload,protected,signature', 'no flattened JWS')
  const objectIn = (part: unknown): Fields => {
    const object = parseJson(decoded(part).toString())
    demand(isObject(object), 'a part of the JWS is no object')
    return object
  }
  return {
    header: objectIn(jws.protected),
    payload: jws.payload === '' ? null : objectIn(jws.payload),
    input: Buffer.from(`${jws.protected}.${jws.payload}`),
    signature: decoded(jws.signature),
  }
}

export function publicKeyIn(jwk: unknown): KeyObject {
  demand(isObject(jwk) && !('d' in jwk), 'the jwk is no public key', 'badPublicKey')
  return createPublicKey({ key: jwk, format: 'jwk' })
}

export function verifySigned({ header: { alg }, input, signature }: Signed, key: KeyObject): void {
  const { namedCurve = 'none', modulusLength = 0 } = key.asymmetricKeyDetails ?? {}
  const fits = alg === 'RS256' ? modulusLength >= 2048 : CURVES[String(alg)] === namedCurve
  demand(fits, 'alg does not fit the key', 'badSignatureAlgorithm')
  const isRight = verify(`sha${String(alg).slice(2)}`, input, { key, dsaEncoding: 'ieee-p1363' }, signature)
  demand(isRight, 'the signature is wrong')
}

/** Whether the binding was made with the key of a customer. */
export function isBound(binding: unknown, outer: Signed, keys: Readonly<Record<string, string>>): boolean {
  const { header, payload, input, signature } = readSigned(binding)
  demand(Object.keys(header).sort().join() === 'alg,kid,url', 'a binding has alg, kid and url')
  demand(header.alg === 'HS256' && header.url === outer.header.url, 'the binding has another alg or url')
  demand(isDeepStrictEqual(payload, outer.header.jwk), 'the binding is for another key')
  const key = keys[String(header.kid)]
  return (
    key !== undefined &&
    createHmac('sha256', Buffer.from(key, 'base64url')).update(input).digest().equals(signature)
  )
}

/** RFC 7638. */
export function thumbprintOf(key: KeyObject): string {
  const jwk = key.export({ format: 'jwk' })
  return hash('sha256', JSON.stringify(jwk, Object.keys(jwk).sort()), 'base64url')
}

/** The key and the names of a signing request with a right signature. Of IP addresses it knows only version 4. */
export function readCsr(csr: unknown): { readonly key: KeyObject; readonly names: readonly string[] } {
  const [info, algorithm, signature] = partsOf(elementsIn(decoded(csr))[0])
  const [version, , keyInfo, attributes] = partsOf(info)
  demand(info && keyInfo && signature, 'the request lacks a part', 'badCSR')
  demand(hexOf(version) === '00' && attributes?.tag === 0xa0, 'no request of version 1', 'badCSR')
  const key = createPublicKey({ key: keyInfo.whole, format: 'der', type: 'spki' })
  const [digest, kind] = ALGORITHMS[hexOf(partsOf(algorithm)[0])] ?? []
  const isSigned =
    kind === key.asymmetricKeyType && verify(digest, info.whole, key, signature.content.subarray(1))
  demand(isSigned, 'the signature of the request is wrong', 'badCSR')
  const lastOf = (list: Element | undefined, id: string) =>
    partsOf(list)
      .map(partsOf)
      .find(([first]) => hexOf(first) === id)
      ?.at(-1)
  const [extensions] = partsOf(lastOf(attributes, EXTENSION_REQUEST))
  const names = partsOf(partsOf(lastOf(extensions, ALTERNATIVE_NAMES))[0])
  return { key, names: names.map(({ tag, content }) => (tag === 0x87 ? content.join('.') : String(content))) }
}

interface Element {
  readonly tag: number
  readonly content: Buffer
  readonly whole: Buffer
}

function elementsIn(der: Buffer): readonly Element[] {
  if (der.length === 0) return []
  const [tag = 0, first = 0] = der
  const start = first < 0x80 ? 2 : 2 + first - 0x80
  const end = start + (first < 0x80 ? first : der.readUIntBE(2, start - 2))
  demand(end <= der.length, 'the request is cut short', 'badCSR')
  return [
    { tag, content: der.subarray(start, end), whole: der.subarray(0, end) },
    ...elementsIn(der.subarray(end)),
  ]
}

function partsOf(element: Element | undefined): readonly Element[] {
  return element === undefined ? [] : elementsIn(element.content)
}

function hexOf(element: Element | undefined): string {
  return element?.content.toString('hex') ?? ''
}

function decoded(text: unknown): Buffer {
  demand(typeof text === 'string' && /^[\w-]+$/.test(text), 'no base64url without padding')
  return Buffer.from(text, 'base64url')
}
