/*
 * Takes the place of `async-hook-domain`, by which tap finds the test of an uncaught error. That library follows every promise, which
 * slows a scene down. Here such an error fails the world in which it was thrown, or else the whole file.
 */

import { currentProcess } from '../kernel/process.ts'

type Handler = (error: unknown, event: string) => void

let root: Domain | undefined

/** What tap makes for each test. Only the first, which is that of the file, hears of errors. */
export class Domain {
  readonly onerror: Handler

  constructor(onerror: Handler) {
    this.onerror = onerror
    root ??= this
  }

  destroy(): void {
    if (root === this) root = undefined
  }
}

for (const event of ['uncaughtException', 'unhandledRejection'])
  process.on(event, (error) => {
    const world = currentProcess()?.host.world
    if (world?.hosts.some(({ isOn }) => isOn)) world.fail(error)
    else if (root === undefined) throw error
    else root.onerror(error, event)
  })
