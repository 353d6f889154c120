/* Orderly shutdowns of model hosts. They follow `agent/features/reboot/shutdown/hand-over.ts`, and wait by the scheduler's real rules. */

import { LEASES_MS, UNTIL_MS } from '../../../../../agent/features/reboot/shutdown/hand-over.ts'
import { dataHolderOf, epochOf, isPooled } from '../../../../../providers/projects/model/pooled.ts'
import { isDisarming, isHandedOver } from '../../../../../providers/projects/schedule/shutdown.ts'
import type { StandbyModel } from './model.ts'
import type { StandbyHost } from './model-host.ts'

const SENDING_MS = 20_000

/** Shuts hosts down, each after its delay in seconds, and returns after how many seconds the last one was off. */
export function shutDown(model: StandbyModel, delays: Readonly<Record<string, number>>): number {
  const begunMs = model.nowMs
  model.invariants.note(`shutdowns after ${JSON.stringify(delays)} s`)
  let going = Object.entries(delays).map(([name, delay]) =>
    handOver(model, model.host(name), begunMs + delay * 1000),
  )
  for (; going.length > 0; model.pass(0.5)) going = going.filter((steps) => !steps.next().done)
  return (model.nowMs - begunMs) / 1000
}

/** Shuts all hosts down within some seconds, and boots them in any order. */
export function shutDownAll(model: StandbyModel): void {
  const { hosts, random } = model
  const spread = random() < 0.5 ? 1 : 20
  shutDown(model, Object.fromEntries(hosts.map(({ name }) => [name, Math.floor(random() * spread)])))
  for (const off = [...hosts]; off.length > 0; model.pass(random() * 40))
    for (const { name } of off.splice(Math.floor(random() * off.length), 1)) model.set(name, 'up')
}

/** Yields whenever time must pass. */
function* handOver(model: StandbyModel, host: StandbyHost, begunMs: number): Generator<void> {
  const { name } = host
  const isBefore = (ms: number): boolean => model.nowMs < begunMs + ms
  const others = () => model.hosts.filter((each) => each !== host && each.isReachable)
  const holds = (test: typeof isHandedOver) =>
    model.project !== null && test(model.project, name, model.cluster)
  while (isBefore(0)) yield
  // Without its agent or its network, a host that shuts down is like one that loses power.
  if (!host.isReachable) return void model.set(name, 'off')
  const { isCordoned } = host
  let wasMovingAtMs = 0
  host.shutdown = 'busy'
  while (isBefore(UNTIL_MS.listening)) yield
  while (isBefore(UNTIL_MS.moves) && host.isConnected && others().some(({ shutdown }) => shutdown === null)) {
    host.isCordoned = true
    if (holds(isHandedOver)) wasMovingAtMs = model.nowMs - begunMs
    else if (!isBefore(wasMovingAtMs + LEASES_MS) || !holds(isDisarming)) break
    yield
  }
  host.stopForShutdown()
  yield* sendLastWrites(model, host)
  host.shutdown = 'done'
  while (isBefore(UNTIL_MS.staying) || others().some(({ shutdown }) => shutdown === 'busy')) yield
  model.set(name, 'off')
  host.isCordoned = isCordoned
}

function* sendLastWrites(model: StandbyModel, host: StandbyHost): Generator<void> {
  const { project, keeper, name } = host
  if (project === null || !isPooled(project) || dataHolderOf(project) !== name) return
  const pool = keeper.poolOf(project)
  const snapshot = pool.activate(project) && pool.present(project).name
  const standby = model.hosts.find((each) => each.name === project.standby.node)
  const isSent = (): boolean => standby?.keeper.poolOf(project).find(snapshot) !== undefined
  const isNoted = (): boolean => model.pools.get(name)?.shutdown?.snapshot === snapshot
  keeper.shutdownMark = { epoch: epochOf(project), snapshot }
  const endMs = model.nowMs + SENDING_MS
  while (model.nowMs < endMs && ((standby?.isReachable && !isSent()) || (host.isConnected && !isNoted())))
    yield
  if (isSent() || isNoted()) keeper.shutDownEpoch = epochOf(project)
}
