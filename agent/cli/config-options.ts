import { hostname } from 'node:os'
import type { Command } from 'commander'
import type { SettingsRecord } from '../cluster/settings/record.ts'
import type { ConfigFlags } from '../config/load.ts'
import type { Config } from '../config/types.ts'
import type { CliIo } from './io.ts'

/** The flags of `agent` and `validate`, as commander passes them on. */
export interface ConfigOptions {
  readonly config?: string
  readonly node?: string
  readonly dataDir?: string
  readonly mesh?: string
  readonly http?: string
  readonly dns?: string
  readonly join?: readonly string[]
  readonly bootstrapExpect?: string
  readonly clusterKeyFile?: string
  readonly logLevel?: string
  readonly logFormat?: string
}

/** Adds the flags that override the configuration file. The configuration checks their values. */
export function addConfigOptions(command: Command): Command {
  return command
    .option('--node <name>', 'name of this node (default: the host name)')
    .option('--data-dir <folder>', 'folder for the state of this node')
    .option('--mesh <host:port>', 'address for the other nodes (default: 127.0.0.1:7946)')
    .option('--http <host:port>', 'address of the HTTP API (default: 127.0.0.1:8500)')
    .option('--dns <host:port>', 'address of the DNS interface (default: 127.0.0.1:8600)')
    .option(
      '--join <host:port>',
      'mesh address of a member to join; may be repeated',
      (value: string, previous: readonly string[] = []) => [...previous, value],
    )
    .option(
      '--bootstrap-expect <n>',
      'number of nodes that bootstrap the cluster (default: 1, with --join 0)',
    )
    .option('--cluster-key-file <file>', 'file with the cluster key (see constellation keygen)')
    .option('--log-level <level>', 'fatal, error, warn, info, debug or trace (default: info)')
    .option('--log-format <format>', 'auto, json or pretty (default: auto)')
}

/**
 * Returns a function that loads the configuration, for the start and for each reload. Warnings go to standard error. That
 * function throws ConfigError.
 */
export async function configLoader(
  options: ConfigOptions,
  file: string | null,
  io: CliIo,
): Promise<() => Config> {
  const { loadConfig } = await import('../config/load.ts')
  const flags: ConfigFlags = {
    'node.name': options.node,
    data_dir: options.dataDir,
    'mesh.listen': options.mesh,
    'http.listen': options.http,
    'dns.listen': options.dns,
    'cluster.join': options.join,
    'cluster.bootstrap_expect': options.bootstrapExpect,
    'cluster.key_file': options.clusterKeyFile,
    'log.level': options.logLevel,
    'log.format': options.logFormat,
  }
  const onWarning = (line: string) => io.note(`warning: ${line}`)
  return () => loadConfig({ file, flags, tables: io.tables, env: io.env, hostname: hostname(), onWarning })
}

/**
 * The node's `own` configuration, the `record` of the cluster that its data directory holds, and the `config` that an agent
 * would start with. Overridden lines go to standard error. @throws ConfigError
 */
export async function loadWithoutAgent(
  options: ConfigOptions,
  file: string,
  io: CliIo,
): Promise<{ readonly own: Config; readonly record: SettingsRecord; readonly config: Config }> {
  const { effectiveConfig, warningsOf } = await import('../cluster/settings/effective.ts')
  const { readSeen } = await import('../cluster/settings/record.ts')
  const warn = (line: string): void => io.note(`warning: ${line}`)
  const own = (await configLoader(options, file, io))()
  const record = readSeen(own.dataDir, warn).settings
  const effective = effectiveConfig(own, record)
  for (const line of warningsOf(effective)) warn(line)
  return { own, record, config: effective.config }
}
