import type { Logger } from 'pino'
import { type KvEntry, SETTINGS_KEY, type StateView } from '../../../consensus/client.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import type { ConfigProblem } from '../../config/errors.ts'
import type { Config } from '../../config/types.ts'
import { differences, type Effective, effectiveConfig, warningsOf, withoutRestart } from './effective.ts'
import { decodeRecord, type SettingsRecord } from './record.ts'

/** What a new file or a new record did to a running agent. */
export interface AppliedSettings {
  /** The settings that differed from those in force. */
  readonly changed: readonly string[]
  /** Those of them that still do. */
  readonly needsRestart: readonly string[]
}

/** The configuration that this agent runs with. It follows the node's own file and the record of the cluster. */
export class NodeSettings {
  readonly #log: Logger
  readonly #listeners = new Listeners<[running: Config]>()
  readonly #checks: ((config: Config) => readonly ConfigProblem[])[] = []
  #own: Config
  #record: SettingsRecord
  #effective: Effective
  #running: Config
  #voting: { readonly entry: KvEntry; readonly cluster: Config['cluster'] } | null = null

  /** Logs the lines of `own` that `record` overrides. */
  constructor(own: Config, record: SettingsRecord, { log }: { readonly log: Logger }) {
    this.#log = log
    this.#own = own
    this.#record = record
    this.#effective = effectiveConfig(own, record)
    this.#running = this.#effective.config
    for (const line of warningsOf(this.#effective)) log.warn(line)
  }

  /** What flags, variables and the file say. */
  get own(): Config {
    return this.#own
  }

  get record(): SettingsRecord {
    return this.#record
  }

  /** What the agent would run with after a restart. */
  get effective(): Effective {
    return this.#effective
  }

  get running(): Config {
    return this.#running
  }

  /** The settings that wait for a restart. */
  get pending(): readonly string[] {
    return differences(this.#running, this.#effective.config)
  }

  /** Calls `listener` after each reload and each new record. */
  onChange(listener: (running: Config) => void): void {
    this.#listeners.add(listener)
  }

  /** Adds a check by what only the running agent knows, such as the programs on its host. It never keeps a record from being applied. */
  addCheck(check: (config: Config) => readonly ConfigProblem[]): void {
    this.#checks.push(check)
  }

  /** The values that this node cannot apply, and those that its checks object to. */
  problemsOf({ config, unusable }: Effective): readonly ConfigProblem[] {
    return [...unusable, ...this.#checks.flatMap((check) => check(config))]
  }

  /** Takes a file that was read again, and logs all its overridden lines again. */
  reload(own: Config): AppliedSettings {
    this.#own = own
    this.#voting = null
    const applied = this.#apply([])
    const { changed } = applied
    this.#log.info(
      { changed },
      changed.length === 0 ? 'nothing in the configuration changed' : 'configuration reloaded',
    )
    return applied
  }

  /** Takes a new record of the cluster. */
  follow(record: SettingsRecord): void {
    this.#record = record
    const { changed } = this.#apply(warningsOf(this.#effective))
    this.#log.info({ changed }, 'the settings of the cluster changed')
  }

  /** The settings below `cluster` under the record in this very state. A leader must not go by a copy that may lag. */
  votingIn(state: StateView): Config['cluster'] {
    const entry = state.kvGet(SETTINGS_KEY)
    if (entry === undefined) return this.#own.cluster
    if (this.#voting?.entry.modifyIndex !== entry.modifyIndex) {
      const { config } = effectiveConfig(this.#own, decodeRecord(entry.value) ?? this.#record)
      this.#voting = { entry, cluster: config.cluster }
    }
    return this.#voting.cluster
  }

  #apply(told: readonly string[]): AppliedSettings {
    this.#effective = effectiveConfig(this.#own, this.#record)
    const changed = this.pending
    this.#running = withoutRestart(this.#running, this.#effective.config)
    this.#listeners.notify(this.#running)
    for (const line of warningsOf(this.#effective)) if (!told.includes(line)) this.#log.warn(line)
    const needsRestart = this.pending
    if (needsRestart.length > 0)
      this.#log.warn({ settings: needsRestart }, 'these settings change only with a restart')
    return { changed, needsRestart }
  }
}
