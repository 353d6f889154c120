import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ContainerFate } from '../../../providers/docker/source.ts'
import type { GuardContainers } from '../../../providers/guard/containers.ts'
import { DeadlineFolder } from '../../../providers/guard/deadlines.ts'
import { Enforcer } from '../../../providers/guard/enforcer.ts'
import { Guard } from '../../../providers/guard/guard.ts'
import { systemClock, type Timers } from '../../../runtime/clock.ts'
import { fixedDelayLoop, type Loop } from '../../../runtime/loop.ts'
import { memoryLog } from '../../discovery/health/fixtures.ts'
import { RunOnceHost } from '../docker/run-once/run-once-host.ts'

const NAME = 'the-guard'

/** A host with imitated containers, whose guard is real but runs in this process. It outlives the agents of the host. */
export class GuardedHost extends RunOnceHost {
  /** What the guard has done. */
  readonly enforced: string[] = []
  /** Set to make each attempt to start a guard fail. */
  refusal: Error | null = null
  /** Set to make the containers run until they are killed. */
  ignoresStop = false
  readonly #root = mkdtempSync(join(tmpdir(), 'cst-guard-'))
  readonly #folder = join(this.#root, 'guard/shared')
  #enforcing: Loop | null = null

  get hasGuard(): boolean {
    return this.#enforcing !== null
  }

  /** The agent's side, for one run of it. */
  newGuard(timers: Timers = systemClock, containers: Partial<GuardContainers> = {}): Guard {
    const { source } = this
    const own = { translation: { container: { id: NAME, name: NAME, state: 'running', labels: {} } } }
    const fates = () => [...source.fates(), ...(this.hasGuard ? [own as ContainerFate] : [])]
    return new Guard({
      deadlines: new DeadlineFolder(this.#folder, timers),
      source: Object.create(source, { fates: { value: fates } }),
      containers: {
        names: () => (this.hasGuard ? [NAME] : []),
        name: async () => NAME,
        start: async () => this.#startGuard(),
        isBusy: async () => false,
        remove: () => this.killGuard(),
        ...containers,
      },
      timers,
      log: memoryLog().log,
    })
  }

  async killGuard(): Promise<void> {
    await this.#enforcing?.stop()
    this.#enforcing = null
    this.look()
  }

  async close(): Promise<void> {
    await this.killGuard()
    rmSync(this.#root, { recursive: true, maxRetries: 3 })
  }

  #startGuard(): void {
    if (this.refusal !== null) throw this.refusal
    if (this.hasGuard) return
    const end = (how: string) => async (id: string) => {
      if (how === 'stop' && this.ignoresStop) return
      this.enforced.push(`${how} ${id}`)
      this.put({ id, status: 'exited' })
    }
    const running = async () =>
      this.running().map((id) => ({ id, name: id, labels: this.containers.get(id)?.labels ?? {} }))
    const enforcer = new Enforcer(
      { name: NAME, folder: this.#folder, withRunOnce: true },
      {
        engine: { running, stop: end('stop'), kill: end('kill'), remove: async () => {} },
        killGroups: () => {},
        now: () => ({ bootId: 'boot', uptimeMs: performance.now() + 7_000_000 }),
        say: () => {},
      },
    )
    this.#enforcing = fixedDelayLoop(30, { step: () => enforcer.tick(), failed: () => {} })
    this.#enforcing.start()
  }
}
