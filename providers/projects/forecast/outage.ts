import type { Project } from '../model/project.ts'
import type { ComparedBackup } from '../schedule/standby/newer-data.ts'

/** The loss of some hosts at the same moment. */
export interface Outage {
  readonly lost: ReadonlySet<string>
  /** Whether the remaining hosts can still commit. */
  readonly hasQuorum: boolean
}

/** The newest backup on one target. */
export interface KnownBackup extends ComparedBackup {
  /** The host that stores it; null for a target outside the cluster. */
  readonly node: string | null
}

/** What a forecast needs to know beyond the scheduler's view of the cluster. */
export interface ForecastFacts {
  /** Returns the age of the standby's copy in milliseconds, as its host has measured it; null if that is unknown. */
  standbyAgeMs(record: Project): number | null
  /** Returns the newest backup on each target of the data that a record has on the host `home`. */
  backupsOf(record: Project, home: string): readonly KnownBackup[]
  /** Returns the hosts that have the files of a source; null if that is unknown, or if they can be fetched again from outside. */
  holdersOfSource(source: string): readonly string[] | null
}
