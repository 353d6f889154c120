/* How containers start, stop, restart and go. All of this runs in the daemon, so it hangs and dies with that. */

import { constants } from 'node:os'
import { PassThrough } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Container, Run } from './container.ts'
import type { Engine } from './engine.ts'
import { watchHealth } from './health.ts'
import { mountAll } from './mounts.ts'
import { publish } from './ports.ts'
import { exitCodeOf, feed, signalOf, spawnIn } from './processes.ts'
import { Refusal } from './requests.ts'
import { removeTree } from './trees.ts'

/** How long the engine needs to start a container, to notice its end, and to delete it. */
const TAKES_MS = { start: 250, exit: 80, removal: 20 }
/** The pause before a restart doubles, unless the container has run for the last of these times. */
const BACKOFF_MS = { first: 100, max: 60_000, forgotten: 10_000 }
const STOP_SECONDS = 10

/** Starts a container at the request of a client. @throws Refusal */
export function start(engine: Engine, container: Container): Promise<void> {
  return container.turns.run(() => {
    if (container.status === 'paused')
      throw new Refusal(409, 'cannot start a paused container, try unpause instead')
    if (container.isRunning) throw new Refusal(304, '')
    Object.assign(container, { restartCount: 0, backoffMs: 0 })
    return launch(engine, container)
  })
}

/** Sends a signal to a container that runs. Its restart policy no longer applies after one that is meant to stop it. */
export function signal(engine: Engine, container: Container, name: NodeJS.Signals): void {
  const { run, config, hostConfig } = container
  const stops = !config.StopSignal || name === 'SIGKILL' || name === signalOf(config.StopSignal)
  if (!engine.isShuttingDown) container.isStoppedByHand = true
  if (run === null) {
    container.status = 'exited'
    return
  }
  run.isLast ||= stops
  // Linux gives process 1 only the signals that it handles.
  if (name === 'SIGKILL' || hostConfig.Init || run.process.handlers.listenerCount(name) > 0)
    run.process.kill(name)
  if (stops && container.status === 'paused') run.group.freeze(false)
  engine.tell(container, 'kill', { signal: String(constants.signals[name]) })
}

/** Kills a container, and waits until the engine has noticed its end. */
export async function kill(engine: Engine, container: Container): Promise<void> {
  const { run } = container
  signal(engine, container, 'SIGKILL')
  await engine.until(() => run === null || container.run !== run)
}

/** Asks a container to end, and kills it after a time. Returns false if it did not run. */
export async function stop(engine: Engine, container: Container, seconds?: number): Promise<boolean> {
  await container.turns.idle
  const { run, config, isRunning } = container
  if (!isRunning) return false
  const graceMs = 1000 * (seconds ?? config.StopTimeout ?? STOP_SECONDS)
  signal(engine, container, signalOf(config.StopSignal ?? 'SIGTERM'))
  if (graceMs >= 0)
    engine.later(graceMs, () => run?.process.ending === null && signal(engine, container, 'SIGKILL'))
  await engine.until(() => run === null || container.run !== run)
  engine.tell(container, 'stop')
  return true
}

/** Deletes a container. @throws Refusal if it runs and the removal is not forced */
export async function remove(
  engine: Engine,
  container: Container,
  { isForced = false, withVolumes = false },
): Promise<void> {
  const { id, name } = container
  if (container.isRemoving) throw new Refusal(409, `removal of container ${name} is already in progress`)
  container.isRemoving = true
  await container.turns.idle
  if (container.isRunning && !isForced) {
    container.isRemoving = false
    throw new Refusal(
      409,
      `You cannot remove a ${container.status} container ${id}. Stop the container before attempting removal or force remove`,
    )
  }
  if (container.isRunning) await kill(engine, container)
  container.status = 'dead'
  await sleep(TAKES_MS.removal)
  removeTree(engine.host.files, container.folder)
  engine.containers.delete(id)
  container.output.close()
  for (const { Name = '', isAnonymous } of withVolumes ? container.mountPoints : [])
    if (isAnonymous && engine.volumes.usersOf(Name).length === 0) engine.volumes.remove(Name)
  engine.tell(container, 'destroy')
}

/**
 * Takes over what a former daemon has left running, and then follows the restart policies. Without `live-restore`, Docker 20.10 stops
 * those containers as a user would, so after its crash the ones with `unless-stopped` stay down.
 */
export async function restore(engine: Engine, isLive: boolean): Promise<void> {
  const all = [...engine.containers.values()]
  const settle = async (container: Container): Promise<void> => {
    const { run, isUp } = container
    if (run !== null && isUp) watch(engine, container, run)
    else if (run !== null) finish(engine, container, run)
    if (isUp && isLive) return
    if (isUp) await stop(engine, container)
    if (container.isRunning) container.status = 'exited'
    Object.assign(container, { restartCount: 0, backoffMs: 0 })
  }
  await Promise.all(all.map(settle))
  const resume = async (container: Container): Promise<void> => {
    if (container.isRunning) return
    if (container.hostConfig.AutoRemove) await remove(engine, container, { withVolumes: true })
    else if (container.hasEverStarted && wantsRestart(container)) await launch(engine, container)
  }
  await Promise.all(all.map((container) => resume(container).catch(Refusal.from)))
}

async function launch(engine: Engine, container: Container): Promise<void> {
  if (container.isRemoving || container.status === 'dead')
    throw new Refusal(409, 'container is marked for removal and cannot be started')
  await sleep(TAKES_MS.start)
  let run: Run
  try {
    run = begin(engine, container)
  } catch (error) {
    const refusal = Refusal.from(error)
    container.error = refusal.message
    container.exitCode = refusal.message.includes('exec: ') ? 127 : container.exitCode || 128
    if (container.status === 'restarting') container.status = 'exited'
    container.output.close()
    removeIfAutomatic(engine, container)
    throw refusal
  }
  Object.assign(container, {
    run,
    status: 'running',
    startedAt: engine.now(),
    exitCode: 0,
    error: '',
    isStoppedByHand: false,
  })
  run.process.atEnd.add(() => run.group.kill())
  container.output.collect(run.process)
  feed(run.process, container.config.OpenStdin ? container.input : null)
  watch(engine, container, run)
  engine.tell(container, 'start')
}

/** Lets the present daemon follow the health and the end of a run. */
function watch(engine: Engine, container: Container, run: Run): void {
  const ending = run.process.ended().then(() => sleep(TAKES_MS.exit))
  const tasks = [watchHealth(engine, container, run), ending.then(() => exited(engine, container, run))]
  Promise.all(tasks).catch((error) => engine.host.world.fail(error))
}

function begin(engine: Engine, container: Container): Run {
  using undo = new DisposableStack()
  engine.commit()
  const stack = engine.networks.stackFor(container, undo)
  const ports = publish(engine, container, stack, undo)
  const mounts = mountAll(engine, container, undo, true)
  const group = engine.groups
    .slice(container.hostConfig.CgroupParent || 'system.slice')
    .child(`docker-${container.id}.scope`)
  undo.defer(() => group.remove())
  const process = spawnIn(engine.host, container, { mounts, stack, group }, { Cmd: container.argv })
  return { process, mounts, stack, group, ports, undo: undo.move(), isLast: false }
}

function finish(engine: Engine, container: Container, { process, undo }: Run): void {
  undo.dispose()
  container.output.close()
  if (container.health !== null) container.health.Status = 'unhealthy'
  const exitCode =
    process.ending === null || process.startedMs < engine.host.bootedMs ? 255 : exitCodeOf(process.ending)
  Object.assign(container, {
    run: null,
    status: 'exited',
    exitCode,
    finishedAt: engine.now(),
    input: new PassThrough(),
  })
}

function exited(engine: Engine, container: Container, run: Run): void {
  finish(engine, container, run)
  if (run.isLast || engine.isShuttingDown || !wantsRestart(container)) removeIfAutomatic(engine, container)
  else {
    const hasLasted = engine.host.nowMs() - run.process.startedMs >= BACKOFF_MS.forgotten
    container.backoffMs = Math.min(
      (hasLasted ? 0 : 2 * container.backoffMs) || BACKOFF_MS.first,
      BACKOFF_MS.max,
    )
    container.restartCount++
    container.status = 'restarting'
    const { finishedAt } = container
    const isDue = (): boolean => container.status === 'restarting' && container.finishedAt === finishedAt
    engine.later(container.backoffMs, () =>
      container.turns.run(() => isDue() && launch(engine, container).catch(Refusal.from)),
    )
  }
  engine.tell(container, 'die', { exitCode: String(container.exitCode) })
}

function wantsRestart({ hostConfig, isStoppedByHand, exitCode, restartCount }: Container): boolean {
  const { Name, MaximumRetryCount } = hostConfig.RestartPolicy ?? {}
  if (Name === 'on-failure') return exitCode !== 0 && restartCount < (MaximumRetryCount || Infinity)
  return Name === 'always' || (Name === 'unless-stopped' && !isStoppedByHand)
}

function removeIfAutomatic(engine: Engine, container: Container): void {
  if (container.hostConfig.AutoRemove)
    engine.later(0, () => remove(engine, container, { withVolumes: true }).catch(Refusal.from))
}
