import { readdir } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import { exists } from '../../../runtime/atomic-file.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import type { Recipient } from '../../docker/engine/container.ts'
import { COMPOSE_LABELS } from '../../docker/labels/compose-labels.ts'
import type { Project } from '../project.ts'
import type { CopyReport } from '../report.ts'
import type { RunnerCollaborators } from './collaborators.ts'
import { Copy } from './copy.ts'
import { Folders, type Roots } from './folders.ts'
import { withoutCopy } from './known-secrets.ts'
import { SavedState } from './saved-state.ts'

/** Where the runner runs. */
export interface RunnerOptions {
  readonly node: string
  readonly roots: Roots
}

interface Held {
  readonly copy: Copy
  readonly folders: Folders
  readonly saved: SavedState
}

/** The names of projects become names of folders. */
const NAME = /^[a-z0-9][a-z0-9_-]*$/

/** The copies of projects on this host. */
export class Runner {
  readonly #options: RunnerOptions
  readonly #with: RunnerCollaborators
  readonly #onChange: () => void
  readonly #copies = new Map<string, Held>()
  /** A copy begins only when the files of an earlier one are gone. */
  readonly #queue = new SerialQueue()
  /** Null until a leader has confirmed them. */
  #records: ReadonlyMap<string, Project> | null = null
  /** The projects of which the engine has containers that an agent has made. */
  #present: ReadonlySet<string> = new Set()
  /** The projects without a copy here whose folders stay for their `FAILED_LOG`, as long as they have a record. */
  readonly #logsOnly = new Set<string>()
  #claimed: ReadonlySet<string> | null = null
  #isRunning = false
  #unsubscribe = (): void => {}

  /** @param onChange hears that `reports` may have changed */
  constructor(options: RunnerOptions, collaborators: RunnerCollaborators, onChange: () => void) {
    this.#options = options
    this.#with = collaborators
    this.#onChange = onChange
  }

  /** Reads what the last run of the agent has left, and claims its leases. Nothing is started or stopped before `start`. */
  async load(): Promise<void> {
    const { roots } = this.#options
    for (const name of await readdir(roots.durable).catch(() => [])) {
      const folders = new Folders(roots, name)
      const saved = await SavedState.load(folders.home, this.#with.log)
      if (saved?.now.project.name === name) this.#add(folders, saved)
      else if (!(await exists(folders.shipped))) this.#logsOnly.add(name)
    }
    this.#changed()
  }

  start(): void {
    this.#isRunning = true
    this.#unsubscribe = this.#with.fence.onChange(() => {
      for (const { copy } of this.#copies.values()) if (copy.claims) copy.containersChanged(false)
      this.#changed()
    })
    for (const { copy } of this.#copies.values()) copy.start()
  }

  /** Leaves all containers as they are. */
  async stop(): Promise<void> {
    this.#isRunning = false
    this.#unsubscribe()
    await this.#queue.idle
    await Promise.all([...this.#copies.values()].map(({ copy }) => copy.stop()))
  }

  /** Takes all records. A leader must have confirmed them: a node that replays its log shows old ones. */
  async take(records: ReadonlyMap<string, Project>): Promise<void> {
    this.#records = records
    this.#consider()
    await this.#queue.idle
  }

  /**
   * Call it when containers have changed.
   * @param present the projects that have containers with our labels
   * @param changed the Compose projects whose containers have changed; null if the engine has gone or come back
   */
  containersChanged(present: ReadonlySet<string>, changed: ReadonlySet<string> | null): void {
    const hasNews = !present.isSubsetOf(this.#present)
    this.#present = present
    for (const [name, { copy }] of this.#copies)
      if (changed?.has(name) ?? true) copy.containersChanged(changed === null)
    if (hasNews) this.#consider()
  }

  /** By project, what this host has to say: null if it has no copy, and nothing while its last report should stand. */
  get reports(): ReadonlyMap<string, CopyReport | null> {
    const reports = new Map<string, CopyReport | null>()
    for (const [name, project] of this.#records ?? []) {
      const report = this.#copies.get(name)?.copy.report
      if (report) reports.set(name, report)
      else if (report === undefined && !this.#concerns(project)) reports.set(name, null)
    }
    return reports
  }

  /** The sources that the copies are to mount. */
  get sources(): ReadonlySet<string> {
    return new Set(this.#copies.values().flatMap(({ copy }) => copy.sources))
  }

  /** The secrets that a container of this host may have from its project; null while they are not known. */
  secretsOf(container: Recipient): readonly string[] | null {
    const held = this.#copies.get(container.labels[COMPOSE_LABELS.project] ?? '')
    return held === undefined ? withoutCopy(container) : held.copy.secretsOf(container)
  }

  /** The copy of a project, once the runner has started. */
  copyOf(name: string): Copy | undefined {
    return this.#isRunning ? this.#copies.get(name)?.copy : undefined
  }

  #concerns({ name, assignments }: Project): boolean {
    return assignments.some(({ node }) => node === this.#options.node) || this.#present.has(name)
  }

  #consider(): void {
    void this.#queue
      .run(() => this.#follow())
      .catch((err) => this.#with.log.warn({ err }, 'cannot remove the files of a project'))
      .finally(() => this.#changed(false))
  }

  async #follow(): Promise<void> {
    if (this.#records === null) return
    for (const [name, project] of this.#records) {
      const held = this.#copies.get(name)
      if (held !== undefined) {
        const { project: known, isUnrecorded } = held.saved.now
        if (isUnrecorded || !isDeepStrictEqual(known, project)) held.copy.take(project)
      } else if (this.#concerns(project) && NAME.test(name)) {
        const folders = new Folders(this.#options.roots, name)
        const copy = this.#add(folders, new SavedState(folders.home, { project }, this.#with.log))
        if (this.#isRunning) copy.start()
      }
    }
    this.#changed(false)
    for (const [name, { copy, folders, saved }] of this.#copies) {
      if (!this.#records.has(name)) copy.loseRecord()
      if (!this.#isSpent(name, copy)) continue
      await copy.stop()
      // A write that is still under way would make the folder again.
      await saved.change({}).catch(() => {})
      this.#copies.delete(name)
      this.#changed(false)
      if (saved.now.isFenced) this.#with.fence.release(name)
      this.#present = this.#present.difference(new Set([name]))
      if (await folders.remove(true)) this.#logsOnly.add(name)
    }
    for (const name of this.#logsOnly) {
      if (this.#records.has(name)) continue
      await new Folders(this.#options.roots, name).remove(false)
      this.#logsOnly.delete(name)
    }
  }

  /** A copy whose record is missing, as after a restore, runs on by the last one. */
  #isSpent(name: string, copy: Copy): boolean {
    return this.#records !== null && (copy.isOver || (!this.#records.has(name) && copy.isIdle))
  }

  #add(folders: Folders, saved: SavedState): Copy {
    const copy = new Copy({ node: this.#options.node, folders, saved }, this.#with, () => this.#changed())
    this.#logsOnly.delete(saved.now.project.name)
    this.#copies.set(saved.now.project.name, { copy, folders, saved })
    return copy
  }

  #changed(maySweep = true): void {
    const claims = new Set(this.#copies.entries().flatMap(([name, { copy }]) => (copy.claims ? [name] : [])))
    if (!isDeepStrictEqual(claims, this.#claimed)) {
      this.#claimed = claims
      this.#with.fence.claim(claims)
    }
    const hasSpent = this.#copies.entries().some(([name, { copy }]) => this.#isSpent(name, copy))
    if (maySweep && hasSpent && this.#isRunning) this.#consider()
    this.#onChange()
  }
}
