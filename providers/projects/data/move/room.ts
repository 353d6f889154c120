import { sizeText } from '../../../../runtime/text.ts'
import { refused } from '../../model/errors.ts'
import type { DataPlace } from '../../model/project.ts'
import { TRASH_HINT } from '../../model/trash.ts'
import { pathBelow } from '../../spec/mounts.ts'
import type { DataHost } from '../host/data-host.ts'
import { placeText } from '../place-text.ts'
import { mountPointOf, mountPoints, roomAt } from '../storage/file-systems.ts'
import type { InfoClient } from '../storage/storage.ts'

/** The space that a move leaves free on a disk, because the log of Raft may be on the same one. */
const RESERVE_BYTES = 128 * 2 ** 20

interface RoomNeed {
  readonly place: DataPlace
  readonly bytes: number
}

/**
 * Checks that each file system has free space for the data that will be written to it. Those that the agent may not see are not checked.
 * @throws ProjectError `PRJ_REFUSED`, DockerError
 */
export async function demandRoom(
  host: DataHost,
  needs: readonly RoomNeed[],
  signal: AbortSignal,
): Promise<void> {
  const check = await roomCheckOf(host, signal)
  await check(needs)
}

/**
 * Returns a check for free space that can be repeated. It asks Docker only once, since each answer starts several programs.
 * @throws DockerError
 */
export async function roomCheckOf(
  { storage, node, dataDir }: DataHost,
  signal: AbortSignal,
): Promise<(needs: readonly RoomNeed[]) => Promise<void>> {
  const { DockerRootDir } = await storage.call(signal, (docker, abortSignal) =>
    (docker as unknown as InfoClient).info({ abortSignal }),
  )
  return async (needs) => {
    const needed = new Map<number, number>()
    for (const { place, bytes } of needs) {
      const room = await ('path' in place ? roomFor(place.path, dataDir()) : roomAt(DockerRootDir))
      if (room === null) continue
      const sum = (needed.get(room.device) ?? RESERVE_BYTES) + bytes
      needed.set(room.device, sum)
      if (sum > room.bytes)
        throw refused(
          `${node} has ${sizeText(room.bytes)} free for ${placeText(place)}, and needs at least ${sizeText(sum)}. Make room there: ${TRASH_HINT}`,
        )
    }
  }
}

/** Returns the free space for a path. The agent may not enter `projects.data_dir`, so a path in it gets the figures of that folder. */
async function roomFor(path: string, dataDir: string): ReturnType<typeof roomAt> {
  const room = await roomAt(path)
  if (room !== null || pathBelow(dataDir, path) === null) return room
  const mounted = [...mountPoints().mounted]
  return mountPointOf(path, mounted) === mountPointOf(dataDir, mounted) ? roomAt(dataDir) : null
}
