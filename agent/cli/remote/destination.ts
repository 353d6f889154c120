import { type ClientOptions, namesAgent } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { hostsOfContext, LOCAL_CONTEXT, readContexts } from './contexts.ts'
import { parseSshHosts, type SshHost } from './hosts.ts'

/** The values of `--ssh` and `--context`. */
export interface RemoteFlags {
  readonly ssh?: string
  readonly context?: string
}

/** Separates `--ssh` and `--context` from a command line, wherever they stand before `--`. @throws CliError `CLI_USAGE` */
export function takeRemoteFlags(args: readonly string[]): {
  readonly flags: RemoteFlags
  readonly rest: readonly string[]
} {
  const flags: Record<string, string> = {}
  const rest: string[] = []
  const words = args.values()
  for (const word of words) {
    const [, name, attached] = /^--(ssh|context)(?:=(.*))?$/s.exec(word) ?? []
    if (name === undefined) {
      rest.push(word, ...(word === '--' ? words : []))
      continue
    }
    const value = attached ?? words.next().value
    if (!value) throw new CliError('CLI_USAGE', `--${name} needs a value`)
    if (name in flags)
      throw new CliError(
        'CLI_USAGE',
        `--${name} is given twice; several hosts are one list, as in --ssh admin@n1,n2`,
      )
    flags[name] = value
  }
  return { flags, rest }
}

/**
 * Returns the hosts that a command reaches through ssh, or null if it uses no ssh. Options come first, then variables, then the current context.
 * @throws CliError for options that contradict each other, bad hosts or an unknown context
 */
export function destinationOf(options: RemoteFlags & ClientOptions, io: CliIo): readonly SshHost[] | null {
  const { ssh, context, httpAddr } = options
  const { CONSTELLATION_SSH, CONSTELLATION_CONTEXT } = io.env
  if ([ssh, context, httpAddr].filter((each) => each !== undefined).length > 1)
    throw new CliError('CLI_USAGE', 'give only one of --ssh, --context and --http-addr')
  if (httpAddr !== undefined) return null
  if (ssh !== undefined) return parseSshHosts(ssh, '--ssh')
  if (context === undefined && CONSTELLATION_SSH) return parseSshHosts(CONSTELLATION_SSH, 'CONSTELLATION_SSH')
  const named = context ?? (CONSTELLATION_CONTEXT || undefined)
  if (named === undefined ? namesAgent(options, io) : named === LOCAL_CONTEXT) return null
  const contexts = readContexts(io.env)
  const name = named ?? contexts.current
  const hosts = hostsOfContext(contexts, name)
  return hosts === null ? null : parseSshHosts(hosts, `the context "${name}"`)
}
