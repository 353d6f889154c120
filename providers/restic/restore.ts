import { join } from 'node:path'
import { fieldsOf, parseJson } from '../../runtime/json.ts'
import { CAPABILITIES, mountOf } from './definition.ts'
import { ResticError } from './errors.ts'
import { byLine } from './lines.ts'
import { SNAPSHOT_ROOT, type SnapshotPart, type TransferListener } from './repository.ts'
import type { RunRestic } from './runner.ts'

/** A part as a snapshot has it. */
interface FoundPart extends SnapshotPart {
  readonly isFile: boolean
  readonly bytes: number
}

const TARGET = '/tmp/restore'

/** Looks parts up in a snapshot, because restic reports success when it restores a path that the snapshot lacks. */
export async function findParts(
  run: RunRestic,
  id: string,
  parts: readonly SnapshotPart[],
): Promise<FoundPart[]> {
  const found = parts.map((part) => ({ part, root: join(SNAPSHOT_ROOT, part.path), type: '', bytes: 0 }))
  const onLine = (line: string): void => {
    const { path, type, size = 0 } = fieldsOf(parseJson(line))
    const owner = found.find(({ root }) => `${path}/`.startsWith(`${root}/`))
    if (owner === undefined) return
    if (owner.root === path) owner.type = String(type)
    owner.bytes += Number(size)
  }
  const args = ['ls', '--no-lock', '--json', '--recursive', '--', id, ...found.map(({ root }) => root)]
  await run({ args, onOutput: byLine(onLine) })
  return found.map(({ part, type, bytes }) => {
    if (type !== 'dir' && type !== 'file')
      throw new ResticError(
        'RESTIC_FAILED',
        `the snapshot ${id} does not contain "${part.path}"; choose another backup`,
      )
    return { ...part, isFile: type === 'file', bytes }
  })
}

/** Writes parts to places that exist. Each has a run of its own, because restic fails at a hard link between two mounts. */
export async function writeParts(
  run: RunRestic,
  id: string,
  parts: readonly FoundPart[],
  onProgress: TransferListener,
): Promise<void> {
  const totalBytes = parts.reduce((sum, { bytes }) => sum + bytes, 0)
  let doneBytes = 0
  for (const { place, path, bytes } of parts) {
    const root = join(SNAPSHOT_ROOT, path)
    const pattern = root.replace(/[\\*?[\]]/g, '\\$&')
    await run({
      args: ['restore', '--no-lock', `--target=${TARGET}`, `--include=${pattern}`, '--', id],
      mounts: [mountOf(place, TARGET + root), mountOf(place, '/written')],
      capabilities: CAPABILITIES.write,
      after: 'sync --file-system /written',
      fatal: /^ignoring error/m,
      // restic 0.14 prints no progress.
      onWritten: (written) => onProgress(doneBytes + Math.min(written, bytes), totalBytes),
    })
    doneBytes += bytes
    onProgress(doneBytes, totalBytes)
  }
}
