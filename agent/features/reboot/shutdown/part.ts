import { CORDONS } from '../../../../consensus/client.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { Loop } from '../../../../runtime/loop.ts'
import type { Host } from '../../../contract/host.ts'
import { isStoppedForGood } from '../../../process/stop-kind.ts'
import type { RebootConditions } from '../conditions.ts'
import { endShutdownDrain } from './drain.ts'
import { addShutdownRoutes, type ShutdownProgress } from './routes.ts'

const RETRY_MS = 250
/** The longest hand-over, and the agent's own stop after it. */
const STOP_MS = 300_000

/** Lets this host hand over when it shuts down or its agent is stopped, and puts it back into service at the agent's next start. */
export function setUpShutdown(host: Host, conditions: RebootConditions): void {
  const { client, log } = host
  const progress: ShutdownProgress = { isUnderWay: false, lines: [] }
  const stopped = new AbortController()
  let hasBegun = false
  const returning = new Loop(
    { retryMs: RETRY_MS },
    {
      step: async (signal) => {
        if (!hasBegun) await endShutdownDrain(client, host.mesh.id, { signal })
        return Number.POSITIVE_INFINITY
      },
      watch: (wake) => [client.watch(CORDONS, wake)],
      failed: (err) => log.debug({ err }, 'the drain of the last shutdown cannot be ended yet'),
    },
  )
  const onLeftDns = (): void => {
    progress.hasLeftDns = true
  }
  const handOver = (isHostStaying: boolean, tell: (line: string) => void): Promise<void> => {
    hasBegun = true
    progress.isUnderWay = true
    return import('./hand-over.ts')
      .then(({ HandOver }) =>
        new HandOver({ ...host, conditions, tell, onLeftDns, isHostStaying, signal: stopped.signal }).run(),
      )
      .catch((error) => tell(`failed: ${messageOf(error)}`))
      .finally(() => {
        progress.isUnderWay = false
      })
  }
  addShutdownRoutes(host.routes, progress, () => {
    if (hasBegun) return
    log.info('this host shuts down, and hands over first')
    void handOver(false, (line) => void progress.lines.push(line))
  })
  host.views.handOverAtStop = async (askForTime) => {
    // A restart keeps the lease, and so moves nothing.
    if (hasBegun || !host.views.holdsArmedProject?.() || !(await isStoppedForGood(host.clock))) return
    log.info('the agent is being stopped for good, and hands its armed projects over first')
    await askForTime(STOP_MS)
    await handOver(true, (line) => log.info(line))
  }
  host.run('the hand-over at a shutdown', {
    start: async () => returning.start(),
    stop: () => {
      stopped.abort()
      return returning.stop()
    },
  })
}
