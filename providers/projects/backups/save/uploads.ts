import { sizeText } from '../../../../runtime/text.ts'
import { counted } from '../../../../runtime/words.ts'
import { ResticError } from '../../../restic/errors.ts'
import type { Repository, SavedResticSnapshot, SaveRequest } from '../../../restic/repository.ts'
import type { ResticSnapshot } from '../../../restic/snapshot.ts'
import { parseTarget } from '../../../restic/target.ts'
import { type TaskOutcome, taskStateOf } from '../../../schedules/queue.ts'
import { failureOf, type RunContext } from '../../../schedules/task-runner.ts'
import { afterMsOf, retentionOf } from '../../model/backups/dates.ts'
import {
  factsOfSeen,
  forgottenBackupIn,
  type HeldWrites,
  type KnownBackup,
} from '../../model/backups/forgotten.ts'
import { claimFor, type RepositoryClaim } from '../../model/backups/ownership.ts'
import { type BackupFacts, backupsIn, TAGS, tagsOf } from '../../model/backups/tags.ts'
import { failedStep, ProjectError, refused } from '../../model/errors.ts'
import { repositoryAccessOf } from '../access.ts'
import type { BackupHost } from '../backup-host.ts'
import { damageOf, needsRepair } from '../damage.ts'
import { claimantOf, takenOverOutcome } from '../ownership.ts'
import { startTransferMeter } from '../progress.ts'
import type { BackupTask } from '../tasks.ts'
import { judgeBareFolder } from '../unmounted.ts'

/** One pass of restic over the files of a backup. */
export interface BackupPass extends Pick<SaveRequest, 'parts' | 'excludes' | 'atMs' | 'isLive' | 'isUrgent'> {
  /** The first words of the progress line, such as `saving`. */
  readonly doing: string
}

/** The facts about a backup whose files are uploaded, from which its restic tags and its reported result are made. */
export interface WrittenBackup extends Pick<BackupFacts, 'version' | 'method' | 'generation' | 'canary'> {
  readonly fingerprint?: string | undefined
  /** The keys of the volumes and folders of the saved version. */
  readonly dataKeys?: readonly string[]
  /** What the user should know although the backup has succeeded. */
  readonly warnings?: readonly string[]
  /** The generation and backup sequence numbers of this host's data, and the error text for a repository with a backup whose writes this host lacks. */
  readonly held?: HeldWrites & { readonly refusal: (newer: KnownBackup) => string }
}

/** The part of a backup that goes to one target. */
interface Upload {
  readonly task: BackupTask
  readonly repository: Repository
  /** The restic snapshots that the repository had before this backup. */
  readonly earlier: readonly ResticSnapshot[]
  readonly passes: SavedResticSnapshot[]
  /** Set if the repository was reported as damaged since the last backup, so that this backup reads all files again. */
  readonly repair: Repair | undefined
}

interface Repair {
  readonly isDone: boolean
  /** The sentence about the repair of the restic repository that is added to the result of the backup. */
  readonly text: string
}

/** Writes one backup to several targets at once. A target that fails drops out, and the others continue. */
export class Uploads {
  readonly #host: BackupHost
  readonly #name: string
  readonly #run: RunContext
  readonly #outcomes = new Map<string, TaskOutcome>()
  readonly #active = new Set<Upload>()
  /** The uploads that have failed because their backup target is full. */
  readonly #full: Upload[] = []

  /** Prepares the uploads of one backup run. @param name the name of the backup policy */
  constructor(host: BackupHost, name: string, run: RunContext) {
    this.#host = host
    this.#name = name
    this.#run = run
  }

  /**
   * Opens the repositories, lets `write` run restic once or more, and tags the last restic snapshot as a complete backup
   * unless `write` throws. Then it applies the retention. Returns the outcome of each task, and never rejects.
   */
  async perform(
    tasks: readonly BackupTask[],
    write: () => Promise<WrittenBackup>,
  ): Promise<ReadonlyMap<string, TaskOutcome>> {
    const { tell, signal } = this.#run
    try {
      tell(`opening ${tasks.map(({ target }) => target.address).join(', ')}`)
      await Promise.all(
        tasks.map((task) =>
          this.#open(task).catch((error) => this.#outcomes.set(task.key, outcomeOf(task, error))),
        ),
      )
      this.#requireActive()
      const facts = await write()
      tell('completing the backup')
      await this.#each((upload) => this.#complete(upload, facts), signal)
    } catch (error) {
      for (const task of tasks) this.#outcomes.getOrInsert(task.key, outcomeOf(task, error))
    }
    // Prune the backup targets that are full. The failed upload's data would otherwise keep them full, and a shorter retention could never take effect.
    await Promise.all(this.#full.map((upload) => this.#tidy(upload, true)))
    return this.#outcomes
  }

  /** Runs restic once for every backup target. It reads only what has changed since the last run or backup. @throws if all targets have failed */
  pass({ doing, ...order }: BackupPass, signal: AbortSignal): Promise<void> {
    const lines = new Map<Upload, string>()
    return this.#each(async (upload) => {
      const { task, repository, earlier, passes, repair } = upload
      const onProgress = startTransferMeter(`${doing} to ${task.target.address}`, (line) =>
        this.#run.tell([...lines.set(upload, line).values()].join('; ')),
      )
      const parent =
        passes.at(-1)?.id ??
        backupsIn(repair ? [] : earlier).findLast(
          ({ copy, group }) => copy === task.copy && group === task.group,
        )?.snapshot ??
        null
      // restic groups snapshots by host name for the retention, so pass a host name that stays the same wherever the project runs.
      const host = [task.group, task.copy].filter(Boolean).join('.') || this.#name
      const saving = repository.save({ ...order, host, tags: [TAGS.incomplete], parent, onProgress }, signal)
      passes.push(await saving.finally(() => lines.delete(upload)))
    }, signal)
  }

  /** Calls `check` with the paths of the files in the restic snapshot just written that match one of `names`. @throws if all targets have failed */
  inspect(
    names: readonly string[],
    check: (paths: readonly string[]) => void,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#each(
      async ({ repository, passes }) => check(await repository.find(passes.at(-1)?.id ?? '', names, signal)),
      signal,
    )
  }

  /** Calls `check` with the newest earlier backup of each backup target that has one. @throws if all targets have failed */
  inspectNewest(
    check: (repository: Repository, resticSnapshot: string) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#each(async ({ repository, earlier }) => {
      const newest = backupsIn(earlier).at(-1)
      if (newest !== undefined) await check(repository, newest.snapshot)
    }, signal)
  }

  async #open(task: BackupTask): Promise<void> {
    const { state, signal } = this.#run
    const { address } = task.target
    const repository = this.#host.restic.open(repositoryAccessOf(this.#host.store, this.#name, task.target))
    const earlier = await repository.resticSnapshots(signal).catch(async (error) => {
      if (!(error instanceof ResticError && error.code === 'RESTIC_MISSING')) throw error
      if (taskStateOf(state, task.key).lastOk !== null)
        throw refused(
          `${this.#host.node} no longer finds the earlier backups in ${address}; mount their disk, or name the target again with --to to begin a new repository`,
        )
      if ((await repository.probe(signal)).isBare)
        judgeBareFolder(this.#host.store, this.#name, address, this.#host.node)
      await repository.create(signal)
      return []
    })
    if (this.#claim(task, earlier) === null)
      return void this.#outcomes.set(task.key, takenOverOutcome(this.#name, address))
    const repair = needsRepair(state, task) ? await this.#repair(task, repository) : undefined
    this.#active.add({ task, repository, earlier, passes: [], repair })
  }

  /** Returns the restic tags that mark this cluster as the owner of a repository, given its snapshots; null if another cluster owns it. */
  #claim({ target }: BackupTask, contents: readonly ResticSnapshot[]): RepositoryClaim | null {
    return claimFor(
      backupsIn(contents),
      claimantOf(this.#host.clusterId(), this.#name, target, this.#run.state),
    )
  }

  /** Repairs a damaged repository. A failed repair does not stop the backup, whose new data are sound in any case. */
  async #repair({ target }: BackupTask, repository: Repository): Promise<Repair> {
    const { tell, signal } = this.#run
    tell(`repairing ${target.address}, which reads all its data`)
    try {
      const packs = await repository.repair(signal)
      const found = packs === 0 ? 'its index is rebuilt' : `it had ${counted(packs, 'damaged pack')}`
      return {
        isDone: true,
        text: `the repository was repaired (${found}), and earlier backups may still lack data`,
      }
    } catch (error) {
      signal.throwIfAborted()
      return {
        isDone: false,
        text: `it may share damaged data, because the repair has failed: ${failureOf(error).text}`,
      }
    }
  }

  async #complete(
    upload: Upload,
    { fingerprint, dataKeys, warnings = [], held, ...facts }: WrittenBackup,
  ): Promise<void> {
    const { task, repository, earlier, passes, repair } = upload
    const { id, state, signal } = this.#run
    // Check the repository's owner again, because another cluster may have taken it over during a long upload.
    const claim = this.#claim(task, await repository.resticSnapshots(signal))
    if (claim === null)
      return void this.#outcomes.set(task.key, takenOverOutcome(this.#name, task.target.address))
    const repaired = repair?.isDone === false ? undefined : damageOf(state, task.target)
    const added = passes.reduce((sum, { addedBytes }) => sum + addedBytes, 0)
    const { id: snapshot, bytes } = passes.at(-1) as SavedResticSnapshot
    const own = backupsIn(earlier).filter(({ copy, group }) => copy === task.copy && group === task.group)
    // Refuse this backup if the repository has one with newer data: it would count as the newest, and the retention would delete those with newer data.
    const newer = held && forgottenBackupIn(own, held)
    if (newer)
      return void this.#outcomes.set(task.key, {
        isOk: false,
        text: held.refusal(newer),
        facts: factsOfSeen(newer),
      })
    const afterMs = afterMsOf(own, this.#host.wall())
    const tags = tagsOf({ id, ...facts, ...claim, copy: task.copy, group: task.group, bytes, afterMs })
    await repository.setTags(snapshot, tags, signal)
    passes.pop()
    const problem = await this.#tidy(upload, false)
    // Keep the beginning of this text as it is, because agents up to 0.7.0 parse the backup's id from it.
    const text = `backup ${id} has ${sizeText(bytes)}, of which ${sizeText(Math.min(added, bytes))} were new`
    const warning = [
      ...warnings,
      ...(repair ? [repair.text] : []),
      ...(problem === null ? [] : [`old backups were not removed: ${problem}`]),
    ].join('; ')
    this.#outcomes.set(task.key, {
      isOk: true,
      text: warning === '' ? text : `${text}; ${warning}`,
      facts: {
        backupId: id,
        version: `${facts.version}`,
        owner: claim.owner,
        ...(repaired && { repaired }),
        ...(fingerprint && { fingerprint }),
        ...(dataKeys && { dataKeys: JSON.stringify(dataKeys) }),
        ...(facts.generation && { generation: facts.generation }),
        ...(warning && { warning }),
      },
    })
  }

  /** Removes incomplete restic snapshots and expired backups. Returns the reason if that fails, and null if it succeeds. */
  async #tidy({ task, repository, earlier, passes }: Upload, isFull: boolean): Promise<string | null> {
    const { tell, signal } = this.#run
    const incomplete = [...earlier.filter(({ tags }) => tags.includes(TAGS.incomplete)), ...passes].map(
      ({ id }) => id,
    )
    const target = { ...task.target, keep: task.keep ?? task.target.keep }
    const keep = retentionOf(target, backupsIn(earlier), this.#host.wall(), isFull)
    try {
      tell('removing old backups')
      if (incomplete.length > 0) await repository.forget(incomplete, signal)
      const expired = keep === null ? 0 : await repository.expire(TAGS.complete, keep, signal)
      if (expired > 0 || isFull) await repository.prune(signal)
      return null
    } catch (error) {
      // restic prunes nothing while any snapshot lacks data, and repairing the repository cannot bring the missing data back.
      if (error instanceof ResticError && error.code === 'RESTIC_INCOMPLETE')
        return 'their room is freed only when the earlier backups that lack data have expired'
      return failureOf(error).text
    }
  }

  async #each(work: (upload: Upload) => Promise<void>, signal: AbortSignal): Promise<void> {
    const attempt = (upload: Upload): Promise<void> =>
      work(upload).catch((error) => {
        this.#active.delete(upload)
        this.#outcomes.set(upload.task.key, outcomeOf(upload.task, signal.reason ?? error))
        if (error instanceof ResticError && error.code === 'RESTIC_FULL') this.#full.push(upload)
      })
    await Promise.all([...this.#active].map(attempt))
    this.#requireActive()
  }

  #requireActive(): void {
    if (this.#active.size === 0) throw failedStep('all targets have failed')
  }
}

/** Turns an error into a backup task's outcome. A change of the project or a reboot of the target's host is an interruption, not a failure. */
function outcomeOf({ target }: BackupTask, error: unknown): TaskOutcome {
  const isInterrupted =
    (error instanceof ProjectError && error.code === 'PRJ_BUSY') ||
    (error instanceof ResticError &&
      error.code === 'RESTIC_AWAY' &&
      parseTarget(target.address).node !== null)
  return { ...failureOf(error), ...(isInterrupted && { isInterrupted }) }
}
