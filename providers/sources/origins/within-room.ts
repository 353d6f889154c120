import { pause } from '../../../runtime/wait.ts'
import type { Origin } from '../source.ts'
import type { StoreDisk } from '../store/disk.ts'
import type { Fetcher } from './fetcher.ts'

const LOOK_MS = 50

/**
 * Ends a fetch before it fills the disk that Raft writes to. The store minds that room itself, but git and a zip write to the folder
 * of their fetcher first. They may use half of the reserve.
 */
export function withinRoom(fetcher: Fetcher<Origin>, disk: Pick<StoreDisk, 'demandRoom'>): Fetcher<Origin> {
  return async (task) => {
    const [full, ended] = [new AbortController(), new AbortController()]
    const watch = async (): Promise<void> => {
      for (await pause(LOOK_MS, ended.signal); !ended.signal.aborted; await pause(LOOK_MS, ended.signal))
        await disk.demandRoom(0, true)
    }
    watch().catch((error: unknown) => full.abort(error))
    try {
      return await fetcher({ ...task, signal: AbortSignal.any([task.signal, full.signal]) })
    } catch (error) {
      throw full.signal.aborted ? full.signal.reason : error
    } finally {
      ended.abort()
    }
  }
}
