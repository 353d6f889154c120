import { type Command, InvalidArgumentError, Option } from 'commander'
import type { Retention } from '../../../../../providers/restic/snapshot.ts'
import { nonEmpty } from '../../../../cli/argument-values.ts'
import { YES_OPTION } from '../about.ts'
import type { AskingOptions } from '../changes.ts'

/* The options that the backup commands of projects and of the cluster share. */

export interface TargetAccessOptions extends AskingOptions {
  readonly secret?: string
  readonly hostKey?: string
  readonly passwordFile?: string
}

export interface BackupSourceOptions extends TargetAccessOptions {
  readonly from?: string
}

export interface BackupPolicyOptions extends TargetAccessOptions {
  readonly to?: string
  readonly remove?: string
  /** Milliseconds. */
  readonly every?: number | 'never'
  /** Milliseconds since 1970. */
  readonly at?: number
  readonly keep?: Retention
  readonly dryRun?: boolean
}

const DAY_MS = 86_400_000
const UNITS_MS: Readonly<Record<string, number>> = { m: 60_000, h: 3_600_000, d: DAY_MS, w: 7 * DAY_MS }
const PERIODS: Readonly<Record<string, keyof Retention>> = {
  h: 'hourly',
  d: 'daily',
  w: 'weekly',
  m: 'monthly',
  y: 'yearly',
}

/** Adds the options of {@link BackupPolicyOptions}, except `--detach` and `--json`. */
export function withPolicyOptions(command: Command): Command {
  command.option(
    '--to <target>',
    'add or change this target: NODE, NODE:/PATH, /PATH, s3:https://HOST/BUCKET/PREFIX or sftp:USER@HOST:/PATH',
    nonEmpty,
  )
  return withAccessOptions(command)
    .option('--every <interval>', 'such as 6h, 1d, 1w or never (default for a new target: 1d)', interval)
    .option('--at <time>', 'the local time of day of the schedule, such as 03:00', timeOfDay)
    .option(
      '--keep <periods>',
      'keep the last backup of so many hours, days, weeks, months and years (default for a new target: 7d,4w,6m)',
      retention,
    )
    .addOption(
      new Option('--remove <target>', 'stop backing up to this target; its backups stay')
        .argParser(nonEmpty)
        .conflicts(['to', 'every', 'at', 'keep', 'verify', 'verifyEvery', 'stop', 'dump', 'exclude']),
    )
    .option('--dry-run', 'only show the plan')
    .option(...YES_OPTION)
}

/** Adds the options of {@link BackupSourceOptions} that name a target. */
export function withSourceOptions(command: Command): Command {
  return withAccessOptions(
    command.option('--from <target>', 'read only this target, which the cluster need not know', nonEmpty),
  )
}

function withAccessOptions(command: Command): Command {
  return command
    .option('--secret <secret>', 'the secret with the keys for S3, or the private key for SFTP', nonEmpty)
    .option(
      '--host-key <public-key>',
      'the key that the SFTP server must have (default: the key that it shows first)',
      nonEmpty,
    )
    .option(
      '--password-file <file>',
      'file with the password of the repository, or - for standard input',
      nonEmpty,
    )
}

/** Parses `30m`, `6h`, `1d` or `1w` into milliseconds. @throws InvalidArgumentError, like the other parsers here */
export function interval(value: string): number | 'never' {
  if (value === 'never') return value
  const [, count, unit = ''] = /^(\d+)([mhdw])$/.exec(value) ?? []
  const ms = Number(count) * (UNITS_MS[unit] ?? 0)
  if (ms > 0 && ms <= 366 * DAY_MS) return ms
  throw new InvalidArgumentError('It must be never, or an interval up to a year such as 30m, 6h, 1d or 1w.')
}

function timeOfDay(value: string): number {
  const [, hour, minute] = /^([01]?\d|2[0-3]):([0-5]\d)$/.exec(value) ?? []
  if (hour === undefined) throw new InvalidArgumentError('It must be a time of day such as 03:00.')
  return new Date().setHours(Number(hour), Number(minute), 0, 0)
}

function retention(value: string): Retention {
  const keep: Partial<Record<keyof Retention, number>> = {}
  for (const part of value.split(',')) {
    const [, count, unit = ''] = /^([1-9]\d{0,3})([hdwmy])$/.exec(part.trim()) ?? []
    const period = PERIODS[unit]
    if (period === undefined || period in keep)
      throw new InvalidArgumentError(
        'It must be a list such as 48h,7d,4w,6m,2y, with each unit at most once.',
      )
    keep[period] = Number(count)
  }
  return keep
}
