import { mkdirSync } from 'node:fs'
import root, { type Test, type TestOpts } from 'tap'
import { MEMORY_DIR } from '../memory-dir.ts'
import { simulate } from './simulate.ts'

type Play = (t: Test) => unknown

/**
 * Takes the place of tap's `t` in a file of unit tests that wait, listen or use files. Each test and its teardowns run as one process
 * in a new world, so that its clock, sockets and disk are simulated. What the file creates outside its tests stays real.
 */
export const t = {
  test(name: string, ...rest: [Play] | [TestOpts, Play]): Promise<unknown> {
    const [options, play] = rest.length === 1 ? [{}, ...rest] : rest
    return root.test(name, options, (test) => simulate(() => playWithTeardowns(test, play)))
  },
}

async function playWithTeardowns(test: Test, play: Play): Promise<void> {
  await using teardowns = new AsyncDisposableStack()

  test.teardown = (end: () => Promise<void>) => teardowns.defer(end)
  mkdirSync(MEMORY_DIR, { recursive: true })
  await play(test)
}
