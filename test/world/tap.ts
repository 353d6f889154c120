import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import root, { type Test, type TestOpts } from 'tap'
import { MEMORY_DIR } from '../memory-dir.ts'
import { until } from '../until.ts'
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
  // tap's own folder lies in the checkout, which a world reads from the real disk.
  test.testdir = (tree = {}) => create(mkdtempSync('/tmp/test-'), tree)
  mkdirSync(MEMORY_DIR, { recursive: true })
  test.beforeEach((inner) => Object.assign(inner, { testdir: test.testdir }))
  const result = play(test)
  await result
  // tap also waits for `end`, and for assertions that nobody has awaited.
  await until(() => test.ended || (result !== undefined && test.idle))
}

/** Creates a file with this content, or a folder with these entries, and returns its path. */
function create(path: string, content: unknown): string {
  if (typeof content === 'string' || content instanceof Uint8Array) writeFileSync(path, content)
  else {
    mkdirSync(path, { recursive: true })
    for (const [name, entry] of Object.entries(content as object)) create(`${path}/${name}`, entry)
  }
  return path
}
