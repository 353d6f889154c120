import { isIPv6 } from 'node:net'
import { CliError } from '../errors.ts'

/** A host to log in to. What is undefined is left to the user's configuration of ssh. */
export interface SshHost {
  readonly user: string | undefined
  /** A host name, an alias of that configuration, or an IP address without brackets. */
  readonly name: string
  readonly port: number | undefined
}

const HOSTS_MAX = 16
/** Neither part may look like an option, or mean anything to the shell that runs a `ProxyCommand`. */
const ENTRY = /^(?:(\w[\w.@-]*)@)?(?:(\w[\w.-]*)|\[([\w:.%-]+)\])(?::([1-9]\d*))?$/

/**
 * Parses a list such as `ssh://admin@n1,n2:2222,[fd00::3]`. A user also applies to the hosts that follow.
 * @param source the option or variable that gave the list, for messages
 * @throws CliError `CLI_USAGE`
 */
export function parseSshHosts(text: string, source: string): readonly SshHost[] {
  const entries = text.split(',').map((entry) => entry.trim().replace(/^ssh:\/\/|\/$/g, ''))
  if (entries.length > HOSTS_MAX)
    throw new CliError('CLI_USAGE', `${source}: name at most ${HOSTS_MAX} hosts`)
  let user: string | undefined
  return entries.map((entry) => {
    const [, ownUser, hostName, address = '', port] = ENTRY.exec(entry) ?? []
    if ((hostName === undefined && !isIPv6(address)) || Number(port) > 65_535)
      throw new CliError(
        'CLI_USAGE',
        `${source}: ${JSON.stringify(entry.replace(/:.*@/, ':…@'))} is not [USER@]HOST[:PORT]; write hosts as in admin@n1,n2:2222,[fd00::3]`,
      )
    user = ownUser ?? user
    return { user, name: hostName ?? address, port: port === undefined ? undefined : Number(port) }
  })
}

/** Formats a host as `--ssh` takes it. */
export function formatSshHost({ user, name, port }: SshHost): string {
  return `${user ? `${user}@` : ''}${isIPv6(name) ? `[${name}]` : name}${port ? `:${port}` : ''}`
}
