import { mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { World } from './kernel/world.ts'

const HOUR_MS = 3_600_000
/** So many events may run at one moment before the scene counts as stuck. */
const EVENTS_AT_ONCE_MAX = 1_000_000

export interface SimulationOptions {
  /** Default: `TEST_SEED`, or 1. */
  readonly seed?: number
  /** The virtual time after which the scene fails. Default: an hour. */
  readonly withinMs?: number
}

/**
 * Plays a scene in a new world, and resolves with that world. The scene itself is a process on the visitor `laptop`, so its
 * timers, sockets and files are simulated too. Time advances only when nothing else can run.
 * @throws what the scene throws; the message then names the seed and a file with the trace
 */
export async function simulate(
  scene: (world: World) => Promise<void>,
  options: SimulationOptions = {},
): Promise<World> {
  if (!('world$' in globalThis))
    throw new Error('run this with "npm test -- FILE", or with "node --import ./test/world/install.ts"')
  const { seed = Number(process.env.TEST_SEED ?? 1), withinMs = HOUR_MS } = options
  const world = new World(seed)
  const laptop = world.addHost('laptop', { isVisitor: true })
  laptop.boot()
  const director = laptop.start(['scene'], () => scene(world).then(() => 0))
  world.events.after(withinMs, () =>
    world.fail(new Error(`the scene has not ended within ${withinMs} virtual ms`)),
  )
  await runUntil(world, () => director.ending !== null || world.failure !== null)
  for (const host of world.hosts) {
    host.isOn = false
    for (const process of host.processes.values()) process.kill('SIGKILL')
  }
  if (world.failure === null && !process.env.TEST_TRACE) return world
  const where = `seed ${seed}, trace in ${saveTrace(world)}`
  if (world.failure === null) process.stderr.write(`${where}\n`)
  else throw new Error(`${(world.failure.error as Error).message} (${where})`, { cause: world.failure.error })
  return world
}

/** Runs one event in each immediate, so that all promises and ticks that follow from it run before the next event. */
function runUntil(world: World, hasEnded: () => boolean): Promise<void> {
  const { events } = world
  return new Promise((resolve) => {
    let [momentMs, countThen, pending] = [0, 0, 0]
    const step = (): void => {
      if (events.nowMs > momentMs) [momentMs, countThen] = [events.nowMs, events.count]
      if (events.count - countThen > EVENTS_AT_ONCE_MAX) world.fail(new Error('the time does not advance'))
      try {
        if (!hasEnded()) events.runNext()
      } catch (error) {
        world.fail(error)
      }
      if (--pending === 0) hasEnded() ? resolve() : schedule()
    }
    // Many immediates in one turn of the real event loop save its system calls.
    const schedule = (): void => {
      for (; pending < 256; pending++) setImmediate(step)
    }
    schedule()
  })
}

function saveTrace(world: World): string {
  const folder = join(tmpdir(), 'constellation-traces')
  mkdirSync(folder, { recursive: true })
  const file = join(folder, `${world.seed}-${world.digest()}.log`)
  writeFileSync(file, `${world.trace.join('\n')}\n`)
  return file
}
