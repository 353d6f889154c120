import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { replaceFile } from '../../../../runtime/atomic-file.ts'
import { formatGoDuration } from '../../../../runtime/duration.ts'
import { ProjectError } from '../../errors.ts'
import { LABELS } from '../../project.ts'
import type { ProjectContainer } from '../containers.ts'
import type { CopyContext } from '../copy-context.ts'
import { restartPauseMs, troubleOf, verdictOn } from '../decisions.ts'
import { NotYet } from '../errors.ts'
import { FAILED_LOG } from '../folders.ts'
import type { ServicePlan } from '../plan/plan.ts'

/** The circumstances of a container's first run. */
export interface Trial {
  readonly service: ServicePlan
  /** A container of its service was running, and waits to be replaced or to come back. */
  readonly replaces: boolean
  /** Other services start as well. It may need one of them without saying so, and count on its restart policy for that. */
  readonly hasCompany: () => boolean
  /** Hears what a long wait is for, in words. */
  readonly tell: (text: string) => void
}

interface Proof {
  readonly isFinished: boolean
  readonly sinceMs: number
}

const LOOK_MS = 200
/** Most containers are healthy by then, and each report is a write to the replicated state. */
const QUIET_MS = 5_000
/** With their pauses they span 15 s. */
const RESTARTS_MAX = 5

/**
 * Waits until a container that has been started is healthy, or has done its work. Answers which, and since when on the clock of the
 * timers. @throws ProjectError if it ends, is unhealthy or is too late; DockerError
 */
export async function prove(
  context: CopyContext,
  container: ProjectContainer,
  trial: Trial,
  signal: AbortSignal,
): Promise<Proof> {
  const { name } = trial.service
  try {
    const proof = await awaitVerdict(context, container, trial, signal)
    if (context.awaited.delete(name)) trial.tell(`"${name}" is ready`)
    return proof
  } finally {
    context.awaited.delete(name)
  }
}

async function awaitVerdict(
  context: CopyContext,
  { id }: ProjectContainer,
  { service, replaces, hasCompany, tell }: Trial,
  signal: AbortSignal,
): Promise<Proof> {
  const { timers, traffic } = context.with
  const beganMs = timers.now()
  let startedMs = beganMs
  let servingMs: number | null = null
  for (let attempts = 0; ; await sleep(LOOK_MS, null, { signal })) {
    const container = await context.containers.inspect(id, signal)
    if (container === null)
      throw new ProjectError('PRJ_FAILED', `"${service.name}" was removed while it started`)
    const nowMs = timers.now()
    const verdict = verdictOn(container, service, {
      problem: traffic.problemOf(id),
      upMs: nowMs - startedMs,
      replaces,
    })
    if (!('text' in verdict)) return { isFinished: verdict.kind === 'finished', sinceMs: servingMs ?? nowMs }
    servingMs = verdict.kind === 'serving' ? (servingMs ?? nowMs) : null
    const limitMs = context.limitMsOf(container)
    const isLate = nowMs - beganMs > limitMs
    if (nowMs - beganMs >= QUIET_MS && verdict.kind !== 'serving' && !context.awaited.has(service.name)) {
      context.awaited.add(service.name)
      tell(
        `waiting up to ${formatGoDuration(limitMs)} for "${service.name}": ${context.versions.redact(verdict.text)}`,
      )
    }
    if (verdict.kind === 'ended') {
      const mayRetry = service.restart.when === 'always' || service.restart.when === 'on-failure'
      const attemptsMax = Math.min(RESTARTS_MAX, service.restart.attemptsMax ?? RESTARTS_MAX)
      if (isLate || !mayRetry || !hasCompany() || attempts >= attemptsMax)
        throw await failure(context, container, verdict.text, signal)
      await sleep(restartPauseMs(attempts++), null, { signal })
      await context.start(container, signal)
      startedMs = timers.now()
    } else if (verdict.kind === 'unhealthy') {
      // With nothing to go back to, a slow first start has all its time.
      if (replaces || isLate) throw await failure(context, container, verdict.text, signal)
    } else if (verdict.kind === 'starting' && isLate) {
      const text = `is not ready within ${formatGoDuration(limitMs)} (--healthy-within): ${verdict.text}`
      throw await failure(context, container, text, signal)
    }
  }
}

/**
 * Waits until containers that the agent keeps running are healthy, or have done their work. One that ends gets its restarts.
 * @param crashesOf lets the wait end early for one that keeps ending
 * @throws ProjectError if one is not in time; DockerError
 */
export async function awaitKept(
  context: CopyContext,
  ids: readonly string[],
  signal: AbortSignal,
  crashesOf = (_id: string): number => 0,
): Promise<void> {
  const { timers, traffic } = context.with
  const beganMs = timers.now()
  for (const id of ids) {
    for (; ; await sleep(LOOK_MS, null, { signal })) {
      const container = await context.containers.inspect(id, signal)
      if (container === null) throw new NotYet('a container was removed by hand')
      const isFinished = context.tracked(container)?.isFinished === true
      const trouble = troubleOf(container, isFinished, traffic.problemOf(id))
      if (trouble === null) break
      if (isFinished || crashesOf(id) > RESTARTS_MAX || timers.now() - beganMs > context.limitMsOf(container))
        throw new ProjectError('PRJ_FAILED', `"${container.service}" ${context.versions.redact(trouble)}`)
    }
  }
}

/** The container is about to be removed, so what it has printed is kept for the user. */
async function failure(
  context: CopyContext,
  container: ProjectContainer,
  text: string,
  signal: AbortSignal,
): Promise<Error> {
  const { id, service, labels, mask } = container
  try {
    const about = { service, container: id, version: Number(labels[LABELS.version]) }
    const lines = await context.containers.lastLines(container, signal)
    // The secrets of the container are known only as long as it exists.
    const json = lines.map((line) => `${JSON.stringify({ ...about, ...line, masked: mask(line.text) })}\n`)
    await replaceFile(join(context.folders.home, FAILED_LOG), json.join(''))
  } catch (err) {
    context.with.log.debug({ err }, 'cannot keep the log of a container that has failed')
  }
  return new ProjectError('PRJ_FAILED', `"${service}" ${context.versions.redact(text)}`)
}
