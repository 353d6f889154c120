/* Cluster snapshots in the format of age (https://age-encryption.org/v1). Import this file only where a recipient or an identity is given. */

import { createReadStream } from 'node:fs'
import {
  Decrypter,
  Encrypter,
  generateHybridIdentity,
  generateX25519Identity,
  identityToRecipient,
} from 'age-encryption'
import { ByteReader } from '../../../runtime/byte-reader.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { readUpTo } from '../../../runtime/read.ts'
import { ArchiveError, damaged } from './errors.ts'

type Chunks = AsyncIterable<Buffer>

/** Returns the plain bytes of a snapshot, whether it is encrypted or not. Reading them throws ArchiveError, and what the source throws. */
export type Opener = (source: Chunks) => Chunks

const IDENTITY_FILE_BYTES_MAX = 1 << 20
const OTHER_WAY = 'For other kinds, pass the snapshot as <(age -d -i KEY FILE)'

/** Returns a function that encrypts a stream. @param recipients public keys of age, at least one @throws Error that names one that is none */
export function encrypterFor(recipients: readonly string[]): (source: Chunks) => Chunks {
  const encrypter = new Encrypter()
  for (const recipient of recipients) {
    try {
      encrypter.addRecipient(recipient)
    } catch {
      // Any other text may be a secret key that was given by mistake.
      const subject = /^age1\w*$/.test(recipient) ? JSON.stringify(recipient) : 'a recipient'
      throw new Error(`${subject} is no public key of age; \`age-keygen -y KEY\` prints one, as age1…`)
    }
  }
  return async function* (source) {
    yield* buffersOf(await encrypter.encrypt(ReadableStream.from(source)))
  }
}

/** As `encrypterFor`, but also for a new key that exists only in memory, with which the caller reads its file back. */
export async function encrypterWithOpener(
  recipients: readonly string[],
): Promise<{ readonly encrypt: (source: Chunks) => Chunks; readonly opener: Opener }> {
  // age refuses to mix post-quantum keys with others.
  const isPostQuantum = recipients.some((each) => /^age1(tag)?pq1/.test(each))
  const identity = await (isPostQuantum ? generateHybridIdentity() : generateX25519Identity())
  const decrypter = new Decrypter()
  decrypter.addIdentity(identity)
  return {
    encrypt: encrypterFor([...recipients, await identityToRecipient(identity)]),
    opener: (source) => opened(source, decrypter),
  }
}

/** Reads a file that `age-keygen` has written. @throws Error that quotes nothing of the file; errors of the file system */
export async function openerFrom(identityFile: string): Promise<Opener> {
  const wrong = (): Error => new Error(`it is no plain file of age-keygen. ${OTHER_WAY}`)
  const text = String(await readUpTo(createReadStream(identityFile), IDENTITY_FILE_BYTES_MAX, wrong))
  const lines = text.split('\n').map((line) => line.trim())
  const identities = lines.filter((line) => line !== '' && !line.startsWith('#'))
  const decrypter = new Decrypter()
  try {
    for (const identity of identities) decrypter.addIdentity(identity)
  } catch {
    // The error of the library may quote the key.
    throw wrong()
  }
  if (identities.length === 0) throw wrong()
  // The library asks this identity only if none of the others fits.
  decrypter.addIdentity({
    unwrapFileKey() {
      throw new ArchiveError(
        'SNP_ENCRYPTED',
        'the snapshot is encrypted for none of the keys in --identity-file',
      )
    },
  })
  return (source) => opened(source, decrypter)
}

async function* opened(source: Chunks, decrypter: Decrypter): AsyncGenerator<Buffer> {
  const reader = new ByteReader(source)
  if (await reader.hasEnded()) return
  const first = await reader.read(1)
  let sourceFailure: { readonly error: unknown } | undefined
  async function* whole(): AsyncGenerator<Buffer> {
    yield first
    try {
      yield* reader.rest()
    } catch (error) {
      sourceFailure = { error }
      throw error
    }
  }
  // A file of age begins with its name, and one of gzip with no letter.
  if (String(first) !== 'a') return yield* whole()
  try {
    yield* buffersOf(await decrypter.decrypt(ReadableStream.from(whole())))
  } catch (error) {
    if (sourceFailure !== undefined) throw sourceFailure.error
    throw error instanceof ArchiveError ? error : damaged(messageOf(error), error)
  }
}

async function* buffersOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<Buffer> {
  for await (const { buffer, byteOffset, length } of stream) yield Buffer.from(buffer, byteOffset, length)
}
