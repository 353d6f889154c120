import { type Command, Option } from 'commander'
import { nonEmpty } from '../../../../cli/argument-values.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { about, DETACH_OPTION, JSON_OPTION } from '../about.ts'
import type { JobsOptions } from './jobs.ts'

/** `constellation projects jobs`. */
export function jobsCommand(io: CliIo): Command {
  return about(
    'jobs',
    'Show the scheduled jobs of a project, with their runs, exit codes and logs. A service gets a schedule under x-constellation. With --now the exit code is 1 if the run fails, and 75 if it cannot begin now.',
    'shop',
    'shop cleanup',
    'shop --log 3f9a01c2',
    'shop cleanup --now',
  )
    .argument('[name]', 'only this service, with all its kept runs', nonEmpty)
    .option('--log <run>', 'print the whole log of this run', nonEmpty)
    .addOption(new Option('--now', 'run the job once more, and wait for its end').conflicts('log'))
    .option(...DETACH_OPTION)
    .option(...JSON_OPTION)
    .action(async (project: string, service: string | undefined, options: JobsOptions) =>
      (await import('./jobs.ts')).runJobs(io, project, service, options),
    )
}
