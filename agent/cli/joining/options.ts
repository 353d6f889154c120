import { type Command, InvalidArgumentError, Option } from 'commander'
import type { InstallationPaths } from '../../cluster/joining/host/installation.ts'
import type { Setup } from '../../cluster/joining/host/setup.ts'
import { TTL_HOURS_MAX, USES_MAX } from '../../cluster/joining/messages.ts'
import { duration, nonEmpty } from '../argument-values.ts'
import type { CliIo } from '../io.ts'

/** The flags that limit an invitation; `ttl` is in milliseconds. */
export interface TermOptions {
  readonly uses: number
  readonly ttl: number
  readonly name?: string
}

/** Adds the flags that say where the agent of this host keeps its files. */
export function addPlaceOptions(command: Command): Command {
  return command
    .option(
      '--config <file>',
      'configuration of the agent (env CONSTELLATION_CONFIG, default: /etc/constellation/constellation.yaml)',
      nonEmpty,
    )
    .option('--data-dir <folder>', 'folder for the state of this node (default: as configured)', nonEmpty)
}

/** Adds the flags that `init` and `join` write into the configuration. */
export function addHostOptions(command: Command): Command {
  return addPlaceOptions(command)
    .option('--advertise <address>', 'IP or IP:PORT at which the other hosts reach this one', nonEmpty)
    .option('--node <name>', 'name of this node (default: the host name)', nonEmpty)
}

/** Adds `--uses` with this default, and `--ttl`. */
export function addTermOptions(command: Command, uses: number): Command {
  const ttl = new Option('--ttl <duration>', 'how long the invitation is valid')
  return command
    .option('--uses <n>', 'how many hosts may join with the invitation', parseUses, uses)
    .addOption(ttl.argParser(duration('1s', `${TTL_HOURS_MAX}h`)).default(3_600_000, '1h'))
}

/** Finds the files and the unit of this host. @throws ConfigError, JoinError */
export async function findSetup(
  places: InstallationPaths & { readonly verbose?: boolean },
  io: CliIo,
): Promise<Setup> {
  const { Installation } = await import('../../cluster/joining/host/installation.ts')
  const { findUnit } = await import('../../cluster/joining/host/unit.ts')
  const installation = new Installation(places, io)
  const say: Setup['say'] = (...lines) => io.print(lines)
  return {
    installation,
    unit: await findUnit(installation.file),
    say,
    ...(places.verbose && { detail: say }),
  }
}

function parseUses(value: string): number {
  if (/^[1-9]\d*$/.test(value) && Number(value) <= USES_MAX) return Number(value)
  throw new InvalidArgumentError(`It must be a whole number 1-${USES_MAX}.`)
}
