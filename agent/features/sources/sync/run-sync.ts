import { resolve } from 'node:path'
import { quoted } from '../../../../providers/sources/entry.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { Releases } from '../../../../providers/sources/releases/releases.ts'
import { SOURCE_NAME } from '../../../../providers/sources/source.ts'
import { findSecret } from '../../../cli/access/secret.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { untilSignal } from '../../../process/signals.ts'
import { AgentLink } from './agent-link.ts'
import { follow } from './follow.ts'
import { outcomeText, syncOnce } from './once.ts'
import { CommandFailed, type SyncTarget } from './target.ts'

export interface SyncOptions extends ClientOptions {
  readonly once?: boolean
  readonly repair?: boolean
  readonly forget?: boolean
  readonly keep: number
  /** Milliseconds, as `wait`. */
  readonly timeout: number
  readonly wait: number
}

/** `files sync`. @param argv the command and its arguments, if any */
export async function runSync(
  io: CliIo,
  source: string,
  given: string,
  argv: readonly string[],
  options: SyncOptions,
): Promise<void> {
  if (!SOURCE_NAME.test(source))
    throw new CliError(
      'CLI_USAGE',
      `no source can be called ${quoted(source)}; its name comes first, then the folder`,
    )
  if (options.json && !options.once) throw new CliError('CLI_USAGE', '--json needs --once')
  const folder = resolve(given)
  const api = await connect(options, io)
  const agent = new AgentLink(api, source)
  if (options.forget) {
    await agent.forget(folder)
    return io.print(`${quoted(folder)} is no longer shown for "${source}"; its files stay`)
  }
  const [program, ...args] = argv
  const command =
    program === undefined
      ? null
      : // The command runs in the folder, but `./reload` means what it means to the shell that was given it.
        {
          argv: [program.includes('/') ? resolve(program) : program, ...args],
          env: io.env,
          timeoutMs: options.timeout,
        }
  const releases = new Releases({ folder, source, keep: options.keep, mayBlock: true })
  const target: SyncTarget = { source, folder, releases, agent, command, note: (line) => io.note(line) }
  const repairs = options.repair === true
  const renewToken = async (): Promise<void> => {
    api.secret = await findSecret(options.tokenFile, io).catch(() => api.secret)
  }
  await untilSignal(async ({ signal }) => {
    try {
      if (!options.once) return await follow(target, agent, { repairs, renewToken }, signal)
      const outcome = await syncOnce(target, agent, { waitMs: options.wait, repairs }, signal)
      if (options.json) io.writeJson(outcome)
      else io.print(outcomeText(outcome))
      if (outcome.mayBeStale) io.exitCode = 75
    } catch (error) {
      throw forTheUser(error, signal)
    } finally {
      releases.close()
    }
  })
}

function forTheUser(error: unknown, signal: AbortSignal): unknown {
  if (error instanceof CommandFailed) return new CliError('CLI_FAILED', error.message)
  if (signal.aborted) return new CliError('CLI_BUSY', 'stopped before the switch; nothing was changed')
  if (!(error instanceof SourceError)) return error
  return new CliError(error.code === 'SRC_BUSY' ? 'CLI_BUSY' : 'CLI_FAILED', error.message)
}
