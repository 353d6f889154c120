import type { CallOptions } from '../../../../consensus/client.ts'
import type { BackupTask } from '../../../../providers/projects/backups/tasks.ts'
import type {
  BackupMethod,
  BackupPolicy,
  DatabaseDump,
} from '../../../../providers/projects/model/backups/policy.ts'
import type { StoredBackup } from '../../../../providers/projects/model/backups/tags.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import type { Bundle, Version } from '../../../../providers/projects/model/version.ts'
import type { Retention } from '../../../../providers/restic/snapshot.ts'
import type { ZonedTime } from '../../../../providers/schedules/time-zone.ts'
import type { RestoreCall } from '../../../cluster/snapshot/backups.ts'
import type { Choices } from '../../../cluster/snapshot/decision.ts'
import type { RestoreReport } from '../../../cluster/snapshot/plan.ts'
import type { CheckoutRequest } from './checkout.ts'
import type { DeclaredBackupsPlan, DeclaredBackupsSpec } from './declared-backups.ts'
import type { KitCheck } from './kit.ts'

/** A backup target as a user specifies it. Omitted fields are taken from a backup policy that has the same target. */
export interface NamedTarget {
  readonly address: string
  readonly secret?: string | undefined
  readonly hostKey?: string | undefined
  readonly password?: string | undefined
  /** The name of a secret that holds the backup repository's password, as an alternative to `password`. */
  readonly passwordSecret?: string | undefined
}

/** A change to a backup policy: its targets, schedules and retention. Omitted fields keep their values. */
export interface PolicyChange {
  /** The backup target to add or change. If absent, the new schedules and retention apply to all targets. */
  readonly to?: NamedTarget | undefined
  /** If another cluster owns the backup repository at the target `to`, this cluster becomes its owner. */
  readonly takesOver?: boolean | undefined
  /** The address of a backup target to retire, so that it is only read, or of a retired one to forget. Its repository stays. */
  readonly remove?: string | undefined
  readonly everyMs?: number | null | undefined
  readonly verifyEveryMs?: number | null | undefined
  readonly keep?: Retention | undefined
  readonly anchorMs?: number | undefined
  /** The time of day for scheduled backups, with its time zone, as an alternative to `anchorMs`. */
  readonly at?: ZonedTime | undefined
  readonly dumps?: readonly DatabaseDump[] | undefined
  readonly excludes?: readonly string[] | undefined
  readonly dryRun?: boolean | undefined
}

/** A backup policy, with a summary of how it backs up and which data it saves or omits. */
export interface PolicyOutline {
  readonly policy: BackupPolicy
  /** Set in a dry run if the cluster has no backup password yet, so that the change needs `to.password`. No answer ever contains a password. */
  readonly needsPassword: boolean
  /** How the project is backed up, such as by snapshot or dump; null for the backups of the cluster itself and for a removed project. */
  readonly method: BackupMethod | null
  /** The keys of the volumes and folders whose files are backed up. */
  readonly saved: readonly string[]
  readonly omitted: readonly {
    readonly key: string
    readonly reason: 'excluded' | 'dumped' | 'shared' | 'disposable' | 'standby-excluded'
  }[]
  /** What backups omit besides whole volumes or folders and the user's exclusions, each with the reason. */
  readonly leftOut?: readonly { readonly what: string; readonly why: string }[]
  /** The human-readable location of the restic repository on each backup target. */
  readonly repositories?: readonly { readonly address: string; readonly location: string }[]
  /** What the user should know before agreeing to the backup policy, in whole sentences. */
  readonly notes?: readonly string[]
}

export interface ListedBackup extends Omit<StoredBackup, 'snapshot'> {
  /** The targets that hold this backup. A target that is a local path is given with the host on which it was found. */
  readonly places: readonly { readonly address: string; readonly snapshot: string }[]
}

export interface BackupListing {
  /** The backups that were found, oldest first. */
  readonly backups: readonly ListedBackup[]
  /** The backup targets that could not be read, each with its error. */
  readonly problems: readonly {
    readonly address: string
    readonly text: string
    readonly isFormer?: true
    readonly isMissing?: true
  }[]
}

export interface BackupRestoreSpec {
  /** The only backup target to restore from. It need not be among the configured targets. */
  readonly from?: NamedTarget | undefined
  /** In place of `from`: the text of a recovery kit, whose backup targets are read. A new backup policy gets those targets and their schedules. */
  readonly kit?: string | undefined
  /** The id of the backup to restore, or comma-separated ids for several service groups. By default the newest that is not later than `atMs`. */
  readonly backup?: string | undefined
  readonly atMs?: number | undefined
  /** For a split project: the only service groups whose data are restored. */
  readonly groups?: readonly string[] | undefined
  readonly on?: string | undefined
  /** Restores the backup as a new project of this name, which gets no routes or published ports. */
  readonly as?: string | undefined
  /** If true, an error in loading a database dump does not fail the restore, and is listed in its result. */
  readonly ignoresLoadErrors?: boolean | undefined
  /** Set only for a test restore that verifies a backup. If each replica has its own data, it names the replica's host, and otherwise it is "". */
  readonly verifies?: string
  readonly by: string
  readonly dryRun?: boolean | undefined
}

export interface BegunRestore {
  /** The record of the project that is being restored; if several service groups are restored, that of the main one. */
  readonly project: Project
  readonly groups: readonly Project[]
  readonly backup: ListedBackup
  /** The backups that are restored into the project's other service groups. */
  readonly others: readonly ListedBackup[]
  /** What the user should know before agreeing to the restore, in whole sentences. */
  readonly notes: readonly string[]
}

/** The Compose files and other deployed files of a project's version, from the cluster or from a backup. */
export interface StoredFiles {
  /** The deployed version of each service group, with the main group first. */
  readonly versions: readonly [Version, ...Version[]]
  readonly bundle: Bundle
  /** The Compose files of a later deploy that changed only the deploy settings in them, and so created no new version. */
  readonly declared?: Bundle | undefined
  readonly backup?: string
  readonly notes: readonly string[]
}

export interface ClusterRestoreSpec extends Pick<BackupRestoreSpec, 'from' | 'backup'> {
  readonly choices: Choices
}

export interface RestoredCluster extends RestoreReport {
  readonly backup: ListedBackup
}

/**
 * The backup operations that any node offers. `name` names a backup policy: that of a project, or of the cluster. A call may wait a minute
 * for a backup target, whatever timeout `call.timeoutMs` sets for the Raft leader. All methods throw ProjectError or ConsensusError.
 */
export interface BackupOperations {
  /** Commits a change to a backup policy, after checking that a new target can be reached. A new or changed target gets a backup at once. */
  configure(name: string, change: PolicyChange, call: CallOptions): Promise<PolicyOutline>
  /** Plans how the backup settings in a Compose file change the project's backup policy. It changes nothing, and returns refusals in the plan. */
  planDeclared(spec: DeclaredBackupsSpec, signal: AbortSignal): Promise<DeclaredBackupsPlan>
  /** Requests a backup or a verification now, for one backup target or for all. Returns the keys of the requested tasks. */
  request(
    name: string,
    kind: BackupTask['kind'],
    address: string | undefined,
    call: CallOptions,
  ): Promise<readonly string[]>
  /** Lists the backups on a policy's current and retired targets, or on the target `from`. It needs no leader. Without a policy the list is empty. */
  list(name: string, from: NamedTarget | undefined, signal: AbortSignal): Promise<BackupListing>
  /** Begins to restore a project from a backup. The project need not exist in the cluster. */
  restore(name: string, spec: BackupRestoreSpec, call: CallOptions): Promise<BegunRestore>
  /** Compares a recovery kit's text with this cluster. Given `index`, it also opens that backup repository with only what the kit contains. */
  checkKit(page: string, index: number | undefined, signal: AbortSignal): Promise<KitCheck>
  /** Reads the Compose files and other deployed files of a project from a backup. It needs no Raft leader. */
  readFiles(name: string, spec: CheckoutRequest, signal: AbortSignal): Promise<StoredFiles>
  /** Restores a backup of the cluster's own state. Only a host that runs projects can do that. @throws also as `Backups.restore` */
  restoreCluster(spec: ClusterRestoreSpec, call: RestoreCall): Promise<RestoredCluster>
}
