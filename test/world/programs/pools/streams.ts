/* What `btrfs send` prints. Only its last command has the real format, because the helper looks for that. */

import { isDeepStrictEqual } from 'node:util'
import { deserialize, serialize } from 'node:v8'
import { fileError } from '../../kernel/system-error.ts'
import type { Subvolume } from './btrfs.ts'
import { type Entry, entriesOf } from './entries.ts'

const END_COMMAND = Buffer.from('000000001500506cc99d', 'hex')

/** A snapshot, or its difference to a parent. */
export interface Increment {
  readonly name: string
  readonly uuid: string
  readonly parentUuid: string | null
  readonly removed: readonly string[]
  readonly changed: readonly (readonly [path: string, entry: Entry])[]
}

/** A snapshot keeps the identity that it had on the host that has created it. */
function identityOf({ receivedUuid, uuid }: Subvolume): string {
  return receivedUuid ?? uuid
}

/** Returns a stream, and how long the real one would be at least. @throws Error `EPERM` unless both subvolumes are read-only */
export function streamOf(
  name: string,
  snapshot: Subvolume,
  parent: Subvolume | null,
): { readonly bytes: Buffer; readonly workBytes: number } {
  if (!snapshot.isReadOnly || parent?.isReadOnly === false) throw fileError('EPERM', 'ioctl')
  const [now, before] = [entriesOf(snapshot.root), parent === null ? new Map() : entriesOf(parent.root)]
  const increment: Increment = {
    name,
    uuid: identityOf(snapshot),
    parentUuid: parent && identityOf(parent),
    removed: [...before.keys()].filter((path) => !now.has(path)),
    changed: [...now].filter(([path, entry]) => !isDeepStrictEqual(entry, before.get(path))),
  }
  const bytes = Buffer.concat([serialize(increment), END_COMMAND])
  const allocatedBytes = increment.changed.reduce(
    (sum, [, { size, content }]) => sum + size - content.length,
    0,
  )
  return { bytes, workBytes: bytes.length + allocatedBytes }
}

/** Reads a stream; null if it is not whole. */
export function incrementIn(stream: Buffer): Increment | null {
  const end = -END_COMMAND.length
  return stream.subarray(end).equals(END_COMMAND) ? deserialize(stream.subarray(0, end)) : null
}
