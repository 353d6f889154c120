import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { NO_LEADER_TEXT } from '../../consensus/errors.ts'
import {
  ACL_NOT_FOUND,
  isAnonymousDenied,
  NAMED_TOKEN,
  NEEDS_SOCKET,
  PERMISSION_DENIED,
} from '../../runtime/consul-texts.ts'
import { QUORUM_REMEDY } from './no-leader.ts'

/* What to do when an agent is absent or refuses. That depends on how the command reaches the agent, so only the command can tell. */

/** How a command reaches its agent. */
export interface AgentApproach {
  /** Nobody has named an agent, and the command would use the socket of this host's agent if it ran as root. */
  readonly lacksSudo: boolean
  /** It uses a unix socket, directly or through ssh. A caller without a token has all rights there. */
  readonly isOnSocket: boolean
  /** The command line that signs in again, if the token is that of a login. */
  readonly loginCommand?: string | undefined
}

export const SUDO_REMEDY = 'run this with sudo'
export const REMOTE_REMEDY =
  'use --ssh USER@HOST in place of the address, or enable access control and set `tls.auto` and `tls.listen` there'
export const ONLY_LOOPBACK = 'By default an agent listens only on loopback'
export const NAMED_AGENT_REMEDY = 'start that agent, or correct its address'

/** Either shows that `init` or `join` has run. Only root sees the key, and everybody sees that the unit is enabled. */
const SIGNS_OF_MEMBER = [
  'etc/constellation/cluster.key',
  'etc/systemd/system/multi-user.target.wants/constellation.service',
]

/** Returns what to do when nobody has named an agent, and none runs on the machine whose files are below `root`. */
export function absentAgentRemedy(root = '/'): string {
  if (SIGNS_OF_MEMBER.some((path) => existsSync(join(root, path))))
    return 'run `sudo systemctl start constellation`; if that fails, `sudo constellation doctor` says why'
  return existsSync(join(root, 'etc/constellation'))
    ? 'run `sudo constellation init` on the first host, or `sudo constellation join TOKEN` on a further one'
    : 'name a host with --ssh USER@HOST, or start an agent here with `constellation agent`'
}

/** Returns what to do about a denial of a request without a token. */
export function anonymousRemedy({ lacksSudo }: AgentApproach): string {
  return lacksSudo
    ? SUDO_REMEDY
    : 'give a token with --token-file or CONSTELLATION_HTTP_TOKEN, or use --ssh USER@HOST'
}

/** Returns what to do about an error of the API, if rights or a leader are missing. Consul's API tells that only by these texts. */
export function refusalRemedy(text: string, approach: AgentApproach): string | undefined {
  const { lacksSudo, isOnSocket } = approach
  const orRoot = isOnSocket
    ? ', or run this without a token'
    : lacksSudo
      ? `, or ${SUDO_REMEDY} and without a token`
      : ''
  if (text.startsWith(NO_LEADER_TEXT)) return QUORUM_REMEDY
  if (isAnonymousDenied(text)) return anonymousRemedy(approach)
  if (text === ACL_NOT_FOUND) return `give a valid token${orRoot}`
  if (approach.loginCommand !== undefined && text.startsWith(`${PERMISSION_DENIED}: ${NAMED_TOKEN}`))
    return `ask an administrator for this right; \`constellation access whoami\` shows your roles, and changed roles need a new \`${approach.loginCommand}\``
  if (text.startsWith(`${PERMISSION_DENIED}: ${NAMED_TOKEN}`)) return `give a token with more rights${orRoot}`
  if (text.includes(NEEDS_SOCKET))
    return lacksSudo ? SUDO_REMEDY : "use --ssh USER@HOST, or the agent's unix socket"
  return undefined
}

/** For somebody with a login, when something other than an agent answers at its address. */
export const UNPUBLISHED_REMEDY =
  'try again in a minute, then ask an administrator to run `sudo constellation ui publish`, which shows the address and what it lacks'
