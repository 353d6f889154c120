import { setTimeout as delay } from 'node:timers/promises'
import type { Operation } from '../linearizability/history.ts'
import { byKey } from '../linearizability/history.ts'
import { checkAndReport } from '../linearizability/report.ts'
import { checkWatch } from '../linearizability/watch-check.ts'
import { until } from '../until.ts'
import { type AccessCounts, AccessWorkload } from './access-workload.ts'
import { converge } from './converge.ts'
import type { Fault, FaultContext } from './fault.ts'
import { KeyWatchers } from './key-watchers.ts'
import { perform } from './kv-client.ts'
import type { Leadership } from './leadership.ts'
import { type LockCounts, LockWorkload } from './lock-workload.ts'
import { Workload } from './workload.ts'

/** The result of one round. */
export interface RoundResult {
  readonly faults: readonly string[]
  /** The observed effect of each fault. */
  readonly evidence: readonly string[]
  /** All that went wrong, for people; empty: the round passed. */
  readonly problems: readonly string[]
  /** Those of the problems that no slow machine explains. */
  readonly violations: readonly string[]
  readonly history: readonly Operation[]
  readonly keys: number
  readonly watchAnswers: number
  readonly counts: Workload['counts']
  readonly locks: LockCounts
  readonly access: AccessCounts
  readonly notes: ReadonlyMap<string, number>
}

const CALM_OPERATIONS = 30
/** So many rounds begin with access control off. */
const OPEN_SHARE = 0.3
const RECOVERY_MS = 30_000
const FINAL_READ_MS = 15_000
const WATCH_MS = 15_000

/** Runs one load with one or two faults, waits for the recovery, and judges everything that clients saw. */
export async function runRound(
  context: Omit<FaultContext, 'workload' | 'access'> & {
    readonly leadership: Leadership
    readonly operator: string
  },
  name: string,
  faults: readonly Fault[],
): Promise<RoundResult> {
  const { nodes, random, leadership } = context
  const workload = new Workload(nodes.places, random, name)
  const watchers = new KeyWatchers(nodes.places, workload.watchedKey, (read) => workload.record(read))
  const record = (operation: Operation): void => workload.record(operation)
  const locks = new LockWorkload(nodes.places, random, name, { leadership, record })
  const access = new AccessWorkload(nodes, random, name, context.operator)
  const offMs = random.chance(OPEN_SHARE) ? random.between(200, 3000) : 0
  const problems: string[] = []
  const violations: string[] = []
  const evidence: string[] = []
  workload.start()
  locks.start()
  try {
    await access.start(faults.some(({ beginsOpen }) => beginsOpen) ? Number.POSITIVE_INFINITY : offMs)
    await until(() => workload.counts.ok >= CALM_OPERATIONS, { within: RECOVERY_MS, why: 'the load runs' })
    const runs = faults.map(async (fault) => {
      evidence.push(`${fault.name}: ${await fault.run({ ...context, workload, access })}`)
    })
    for (const [i, run] of (await Promise.allSettled(runs)).entries()) {
      if (run.status === 'rejected') problems.push(`${faults[i]?.name}: ${(run.reason as Error).message}`)
    }
    const healed = performance.now()
    await until(() => nodes.places.every(({ agent }) => (workload.lastOkAt.get(agent.name) ?? 0) > healed), {
      within: RECOVERY_MS,
      why: () => ['every node answers clients again', nodes.describe()],
    })
    await delay(random.between(200, 800))
  } catch (error) {
    problems.push((error as Error).message)
  }
  await Promise.all([workload.stop(), locks.stop()])
  try {
    await access.stop()
    await readAll(context, workload)
    await nodes.ready()
    // Replicas that differ show as a wait in vain.
    await converge(nodes, name).catch((error: Error) => violations.push(error.message))
    await allTold(watchers, workload)
  } catch (error) {
    problems.push((error as Error).message)
  }
  await watchers.stop()
  violations.push(...locks.check(), ...access.violations)
  const keys = byKey(workload.history)
  for (const [key, operations] of keys) {
    const finding = checkAndReport(key, operations)
    if (finding !== null) violations.push(finding.text)
    // The proxies of the cluster also run in this process.
    await delay(0)
  }
  const writes = workload.history.filter(({ call, key }) => key === workload.watchedKey && call.f !== 'get')
  for (const watch of watchers.watches) violations.push(...checkWatch(watch, null, writes))
  return {
    faults: faults.map(({ name }) => name),
    evidence,
    problems: [...violations, ...problems],
    violations,
    history: workload.history,
    keys: keys.size,
    watchAnswers: watchers.watches.reduce((sum, { answers }) => sum + answers.length, 0),
    counts: workload.counts,
    locks: locks.counts,
    access: access.counts,
    notes: workload.notes,
  }
}

/** Reads every key of the round on every node, so that the loss of a last write shows in its history. */
async function readAll({ nodes }: Pick<FaultContext, 'nodes'>, workload: Workload): Promise<void> {
  for (const key of byKey(workload.history).keys()) {
    for (const { agent } of nodes.places) {
      await until(
        async () => {
          const target = { port: agent.ports.http, node: agent.name, client: `final.${agent.name}` }
          const read = await perform(target, key, { f: 'get' })
          workload.record(read)
          return read.outcome === 'ok'
        },
        { within: FINAL_READ_MS, why: () => [`${agent.name} answers a read of ${key}`, nodes.describe()] },
      )
    }
  }
}

/** Waits until every watcher has the result of the last reads of its key. */
async function allTold(watchers: KeyWatchers, workload: Workload): Promise<void> {
  const last = workload.history.findLast(
    ({ key, client }) => key === workload.watchedKey && client.startsWith('final.'),
  )?.output
  if (last === undefined || last === null || last.kind === 'done') return
  await until(() => watchers.missing(last).length === 0, {
    within: WATCH_MS,
    why: () => ['every watcher is told the last change', { missing: watchers.missing(last), last }],
  })
}
