import { type ChildProcess, spawn } from 'node:child_process'

/** Processes that take all the CPU they get, at the priority of this one. They end with it. */
export class Burn {
  readonly #children: readonly ChildProcess[]

  /**
   * Begins at once. Linux may share the processors out by session first. `isDetached` gives each loop a session of its own,
   * so that it burdens other sessions as much as this one.
   */
  constructor(count: number, isDetached = false) {
    const loop =
      'process.stdin.resume().on("end", () => process.exit()); const spin = () => { const end = performance.now() + 100; while (performance.now() < end); setImmediate(spin) }; spin()'
    this.#children = Array.from({ length: count }, () =>
      spawn(process.execPath, ['-e', loop], { stdio: ['pipe', 'ignore', 'ignore'], detached: isDetached }),
    )
  }

  stop(): void {
    for (const child of this.#children) child.kill('SIGKILL')
  }
}
