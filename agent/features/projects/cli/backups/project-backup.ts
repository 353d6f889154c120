import { pairedDumps, type ServicePairs } from '../../../../../providers/projects/spec/settings/dumps.ts'
import { CliError } from '../../../../cli/errors.ts'
import type { CliIo } from '../../../../cli/io.ts'
import type { BackupPolicyOptions } from './options.ts'
import { type ProjectBackupWishes, runBackup } from './policy.ts'
import { projectSubject } from './subject.ts'

export interface ProjectBackupOptions extends BackupPolicyOptions {
  readonly verify?: boolean
  readonly verifyEvery?: BackupPolicyOptions['every']
  readonly stop?: boolean
  readonly dump?: ServicePairs
  readonly load?: ServicePairs
  readonly exclude?: readonly string[] | false
}

/** `projects backup`. */
export function runProjectBackup(io: CliIo, name: string, options: ProjectBackupOptions): Promise<void> {
  const { every, ...rest } = options
  const { verify: verifies, verifyEvery, exclude } = options
  const schedulesVerification = verifies === true && verifyEvery === undefined
  return runBackup(io, projectSubject(name), schedulesVerification ? rest : options, {
    verifies,
    verifyEvery: schedulesVerification ? every : verifyEvery,
    dumps: dumpsOf(options),
    excludes: exclude === false ? [] : exclude,
  })
}

function dumpsOf({ stop, dump, load = [] }: ProjectBackupOptions): ProjectBackupWishes['dumps'] {
  const dumps = pairedDumps(dump ?? [], load)
  if (dumps === null) throw new CliError('CLI_USAGE', 'each --load needs a --dump for the same service')
  return stop === true ? [] : dump && dumps
}
