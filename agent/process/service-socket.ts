import { accessSync, constants } from 'node:fs'

/** The unix socket of an agent that runs under the shipped systemd unit. */
export const SERVICE_SOCKET = '/run/constellation/agent.sock'

/** In this header a command that reaches the socket through ssh names its user. */
export const SSH_USER_HEADER = 'x-constellation-ssh-user'

/** Whether that socket exists and this user may open it. */
export function canOpenServiceSocket(): boolean {
  try {
    accessSync(SERVICE_SOCKET, constants.W_OK)
    return true
  } catch {
    return false
  }
}
