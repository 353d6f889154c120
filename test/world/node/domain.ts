/*
 * Takes the place of `async-hook-domain`, by which tap finds the test of an uncaught error. That library follows every promise, which
 * slows all tests down. Here such an error fails the world in which it was thrown, or else the test that is running.
 */

import { executionAsyncResource } from 'node:async_hooks'
import { currentProcess } from '../kernel/process.ts'

/** What this module uses of a test of tap. */
interface Running {
  readonly activeSubtests: ReadonlySet<Running>
  readonly hookDomain: Domain
}

let root: Running | undefined

/** What tap makes for each test, within an asynchronous resource that names the test. */
export class Domain {
  readonly onerror: (error: unknown, event: string) => void

  constructor(onerror: Domain['onerror']) {
    this.onerror = onerror
    root ??= (executionAsyncResource() as { test: Running }).test
  }

  destroy(): void {
    if (root?.hookDomain === this) root = undefined
  }
}

function innermost(test: Running): Running {
  const [inner] = test.activeSubtests
  return inner === undefined ? test : innermost(inner)
}

for (const event of ['uncaughtException', 'unhandledRejection'])
  process.on(event, (error) => {
    const world = currentProcess()?.host.world
    if (world?.hosts.some(({ isOn }) => isOn)) world.fail(error)
    else if (root === undefined) throw error
    // A test that listens itself expects the error.
    else if (process.listenerCount(event) === 1) innermost(root).hookDomain.onerror(error, event)
  })
