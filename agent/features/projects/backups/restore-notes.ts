import { isDeepStrictEqual } from 'node:util'
import { type BackupManifest, outermost } from '../../../../providers/projects/backups/manifest.ts'
import type { BackupPolicy } from '../../../../providers/projects/backups/policy.ts'
import { itemText } from '../../../../providers/projects/data/changes.ts'
import { modeOf } from '../../../../providers/projects/mode.ts'
import type { Move, Project } from '../../../../providers/projects/project.ts'
import { versionOf } from '../../../../providers/projects/record.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { standbyWithCopy } from '../../../../providers/projects/schedule/standby/choosing.ts'
import type { Version } from '../../../../providers/projects/version.ts'
import type { BackupListing } from './operations.ts'

interface PlannedRestore extends Pick<BackupListing, 'problems'> {
  readonly old: Project | null
  /** The record with the move. */
  readonly project: Project
  readonly manifest: BackupManifest
  /** The policy that the restore creates. */
  readonly policy: BackupPolicy | null
}

/** Returns what a user should know before agreeing to a restore. */
export function restoreNotes(
  { old, project, manifest, problems, policy }: PlannedRestore,
  cluster: Cluster,
): readonly string[] {
  const { name } = project
  const { from, to, kind, backup } = project.move as Required<Move>
  const { shape, restoredSecrets = {} } = versionOf(project, backup.version) as Version
  const isInPlace = kind === undefined && shape.isolation === undefined
  const saved = manifest.items.filter(({ isExcluded }) => !isExcluded)
  const standby = standbyWithCopy(project, cluster)
  const notes = [
    old !== null &&
      modeOf(old).hasLocalData &&
      'The project restarts, and loses all later writes. The present data stay on their disk.',
    ...problems.map(
      ({ address, text }) => `${address} may have a newer backup, but could not be read: ${text}.`,
    ),
    backup.isSourceWrittenOff &&
      `${from} is away. Make sure that it does not run ${name}, since its writes would be left behind.`,
    backup.isSourceWrittenOff &&
      standby !== null &&
      `${standby} has a copy that is probably newer: \`constellation projects takeover ${name}\` continues with that.`,
    old?.current != null &&
      old.current !== backup.version &&
      `The files, images and secrets of the backup replace version ${old.current}, as version ${backup.version}.`,
    modeOf(project).hasDataPerCopy &&
      manifest.version.number !== backup.version &&
      `The backup is of version ${manifest.version.number}. Its data will run with version ${backup.version}, which the other copies have.`,
    old?.wanted === 'stopped' && `The project stays stopped until \`constellation projects start ${name}\`.`,
    ...Object.keys(restoredSecrets).map(
      (secret) =>
        `The secret "${secret}" has changed since. The project uses the value of the backup until its next deploy or the next \`secrets set\`.`,
    ),
    ...outermost(saved).map(
      ({ key }) =>
        isInPlace && key.startsWith('path:') && `On ${to}, ${itemText(key)} is put aside and replaced.`,
    ),
    ...shape.data.map(
      ({ key, volume }) =>
        (volume?.hasDriver || volume?.name) &&
        saved.some((item) => item.key === key) &&
        `The data of ${itemText(key)} go to a new local volume, whatever name or driver the file gives it.`,
    ),
    manifest.excludes.length > 0 &&
      `The backup lacks ${manifest.excludes.join(', ')}. A volume or folder that was excluded as a whole stays as it is on ${to}; other excluded files stay with the replaced data.`,
    shape.isolation !== undefined &&
      'The copy can still reach other machines, and may send mail or run jobs as the original does.',
    old === null &&
      isInPlace &&
      manifest.standby !== null &&
      'It gets no standby, for lack of two hosts with btrfs and room; `deploy --standby` adds one later.',
    old === null &&
      shape.isolation === undefined &&
      !isDeepStrictEqual(project.placement, manifest.placement) &&
      'Its former --on does not fit, and is dropped.',
    policy !== null &&
      `No backups are scheduled until you run \`constellation projects backup ${name} --every 1d\`.`,
  ]
  return notes.flatMap((note) => note || [])
}
