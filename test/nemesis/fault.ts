import { setTimeout as delay } from 'node:timers/promises'
import type { Random } from '../sim/random.ts'
import type { SmallDisk } from '../small-disk.ts'
import { until } from '../until.ts'
import type { AccessWorkload } from './access-workload.ts'
import type { Nodes, Place } from './nodes.ts'
import type { Workload } from './workload.ts'

export interface FaultContext {
  readonly nodes: Nodes
  readonly workload: Workload
  readonly access: AccessWorkload
  readonly random: Random
  readonly disk: SmallDisk | null
}

/**
 * A fault. `run` causes it, waits until it has its effect, and ends it. It answers what was seen. It throws when the
 * effect did not show in time, because a fault without an effect proves nothing. In either case it undoes what it did.
 */
export interface Fault {
  readonly name: string
  readonly sentence: string
  /** It affects only the links, so that another fault can happen at the same time. */
  readonly isBackground?: boolean
  /** Access control is off until the fault has it switched on. */
  readonly beginsOpen?: boolean
  /** Why it cannot happen in this cluster; null if it can. */
  unavailable?(context: Omit<FaultContext, 'workload' | 'access'>): string | null
  run(context: FaultContext): Promise<string>
}

/** Minimum duration of a fault after its effect shows. */
export async function hold(context: FaultContext, minMs: number, maxMs: number): Promise<void> {
  await delay(context.random.between(minMs, maxMs))
}

/** Waits until clients of some node other than `not` have completed another `count` operations. */
export async function progress(
  context: FaultContext,
  count: number,
  not: readonly Place[] = [],
): Promise<void> {
  const { nodes, workload } = context
  const others = nodes.others(...not).map(({ agent }) => agent.name)
  const isOther = (node: string) => others.includes(node)
  let from = workload.history.length
  let done = 0
  await until(
    () => {
      for (; from < workload.history.length; from++) {
        const operation = workload.history[from]
        if (operation?.outcome === 'ok' && isOther(operation.node)) done++
      }
      return done >= count
    },
    { within: 20_000, why: () => [`${count} operations succeed on ${others.join(', ')}`, nodes.describe()] },
  )
}

/** A follower, and the leader with its term. */
export async function roles(context: FaultContext) {
  const leader = await context.nodes.leader()
  const follower = context.random.pick(context.nodes.others(leader.place))
  return { leader, follower }
}

/** Waits until this node reports that it does not lead. */
export async function stepsDown(context: FaultContext, place: Place): Promise<void> {
  await until(async () => (await place.raft()).role !== 'leader', {
    within: 15_000,
    why: () => [`${place.name} leads no more`, context.nodes.describe()],
  })
}

/** Seconds since `from`, for people. */
export function since(from: number): string {
  return `${((performance.now() - from) / 1000).toFixed(1)} s`
}
