import { Loop } from '../../../runtime/loop.ts'
import type { Site } from './copy-context.ts'

const RETRY_MS = 500

/**
 * Stops a copy that has lost its lease, and only then gives the lease back. It is a loop of its own, so that no update and no
 * slow stop holds it up.
 * @param interrupt ends what may be about to start a container
 */
export function fencingOf(site: Site, interrupt: () => void): Loop {
  const { fence, timers, log } = site.with
  let isStopped = false
  const mustStop = (): boolean => site.memory.now.isFenced && fence.standing(site.name) === 'must-stop'
  const stopAll = async (signal: AbortSignal): Promise<number> => {
    const running = (await site.containers.list(signal)).filter((each) => each.isUp && site.needsLease(each))
    if (running.length === 0 || !mustStop()) return 0
    log.warn({ project: site.name }, `stopping the project "${site.name}": ${fence.note(site.name)}`)
    await Promise.all(running.map((each) => site.containers.stop(each, fence.graceSeconds, signal)))
    return running.length
  }
  const step = async (signal: AbortSignal): Promise<number> => {
    if (!mustStop()) {
      isStopped = false
      return Number.POSITIVE_INFINITY
    }
    if (!isStopped) interrupt()
    isStopped = true
    const why = `"${site.name}" has lost its lease: ${fence.note(site.name)}`
    await Promise.all([stopAll(signal), site.oneOffs.endAll(why, fence.graceSeconds)])
    await site.startsEnded
    if ((await stopAll(signal)) > 0) return 0
    if (mustStop()) fence.release(site.name)
    return Number.POSITIVE_INFINITY
  }
  const failed = (err: unknown): void =>
    log.debug({ err }, 'cannot stop a project that has lost its lease yet')
  return new Loop({ retryMs: RETRY_MS }, { timers, step, failed, watch: (wake) => [fence.onChange(wake)] })
}
