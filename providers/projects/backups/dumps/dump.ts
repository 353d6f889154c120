import { ProjectError } from '../../errors.ts'
import type { CopyContext } from '../../runner/copy-context.ts'
import { servingOf } from '../../runner/exec/processes.ts'
import type { DatabaseDump } from '../policy.ts'
import { runScript } from './run-script.ts'

/** Runs the command of a dump in the container of its service, and passes its output to `write`. @throws as `runScript` */
export async function saveDump(
  context: CopyContext,
  { service, command }: DatabaseDump,
  write: (bytes: Buffer) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const container = servingOf(context, await context.containers.list(signal), service)
  if (container === undefined)
    throw new ProjectError(
      'PRJ_FAILED',
      `"${service}" has no running container for its dump; see \`constellation projects ${context.name}\``,
    )
  const { id, mask } = container
  await runScript(
    context.with,
    { title: `the dump of "${service}"`, container: id, script: command, write, mask },
    signal,
  )
}
