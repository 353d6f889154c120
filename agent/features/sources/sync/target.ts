import { quoted } from '../../../../providers/sources/entry.ts'
import { revisionOf } from '../../../../providers/sources/releases/release.ts'
import type { Releases } from '../../../../providers/sources/releases/releases.ts'
import { short, type TargetReport } from '../../../../providers/sources/source.ts'
import { CodedError } from '../../../../runtime/errors.ts'
import { runUserCommand, type UserCommand } from '../../../../runtime/user-command.ts'
import { counted } from '../../../../runtime/words.ts'
import type { SourceCopyState } from '../api/sync-answers.ts'
import type { AgentLink } from './agent-link.ts'
import { commandFailureText } from './causes.ts'

/** A folder that follows a source. */
export interface SyncTarget {
  readonly source: string
  /** Absolute. */
  readonly folder: string
  readonly releases: Releases
  readonly agent: Pick<AgentLink, 'manifest' | 'read'>
  /** It runs after each switch. */
  readonly command: Omit<UserCommand, 'cwd'> | null
  /** Takes a line for the local log. */
  note(line: string): void
}

export type WantedRevision = NonNullable<SourceCopyState['revision']>

/** The command has failed for a revision. The message says where `current` points now. */
export class CommandFailed extends CodedError<'SYNC_COMMAND_FAILED'> {
  override readonly name = 'CommandFailed'
  readonly revision: string

  constructor(release: string, failure: string, outcome: string) {
    super('SYNC_COMMAND_FAILED', commandFailureText(release, failure, outcome))
    this.revision = revisionOf(release)
  }
}

/** A command that runs when the sync is told to stop gets so long to end, so that its verdict still counts. */
const STOP_GRACE_MS = 10_000

/**
 * Makes `wanted` the current release unless it is, and runs the command for a switch that awaits it, also one from before a crash.
 * Answers whether it has done either.
 * @param wanted null to only run that command
 * @param isFresh writes a new release even if the current one has this revision
 * @throws CommandFailed; SourceError as `Releases`; CliError as `AgentLink`; the reason of the signal
 */
export async function advance(
  target: SyncTarget,
  wanted: WantedRevision | null,
  isFresh: boolean,
  signal: AbortSignal,
): Promise<boolean> {
  const { releases, agent, command } = target
  const current = await releases.current()
  const isSwitching = wanted !== null && (isFresh || wanted.id !== current?.manifest.id)
  if (isSwitching) {
    const manifest = await agent.manifest(wanted.id, current?.manifest ?? null, signal)
    const { name } = await releases.write(wanted, manifest, agent, signal)
    signal.throwIfAborted()
    await releases.switchTo(name, { isTrial: command !== null })
  }
  return (await settle(target, signal)) || isSwitching
}

async function settle(target: SyncTarget, signal: AbortSignal): Promise<boolean> {
  const { releases } = target
  const trial = await releases.trial()
  const name = trial && (await releases.current())?.name
  if (!trial || !name) return false
  const lastGood = trial.lastGood === name ? null : trial.lastGood
  const failure = await run(target, name, lastGood, signal)
  if (failure === null) {
    await releases.confirm()
    return true
  }
  if (lastGood === null) throw new CommandFailed(name, failure, 'there is no earlier release to go back to')
  await releases.switchTo(lastGood)
  const again = await run(target, lastGood, name, signal)
  if (again === null) await releases.confirm()
  throw new CommandFailed(
    name,
    failure,
    `went back to ${short(lastGood)}${again ? `, for which it ${again}` : ''}`,
  )
}

/** It runs in the folder, not in the release, where `make` or `./run` would be whatever the cluster has sent. */
async function run(
  { command, source, folder, releases }: SyncTarget,
  name: string,
  previous: string | null,
  signal: AbortSignal,
): Promise<string | null> {
  if (command === null) return null
  const env = {
    ...command.env,
    FILES_SOURCE: source,
    FILES_RELEASE: releases.pathOf(name),
    FILES_REVISION: revisionOf(name),
    FILES_PREVIOUS: revisionOf(previous ?? ''),
  }
  const late = new AbortController()
  const beginGrace = (): void => void setTimeout(() => late.abort(), STOP_GRACE_MS).unref()
  if (signal.aborted) beginGrace()
  signal.addEventListener('abort', beginGrace)
  const failure = await runUserCommand({ ...command, env, cwd: folder }, late.signal)
  signal.removeEventListener('abort', beginGrace)
  return failure
}

/** The drift of the current release for people. */
export function driftText({ count, paths }: NonNullable<TargetReport['drift']>): string {
  const more = count > paths.length ? ', …' : ''
  return `${counted(count, 'file')} changed by hand in the current release (${paths.map(quoted).join(', ')}${more})`
}
