import { accessSync, constants } from 'node:fs'

/** The unix socket of an agent that runs under the shipped systemd unit. */
export const SERVICE_SOCKET = '/run/constellation/agent.sock'

/** In this header a command that reaches the socket through ssh names its user. */
export const SSH_USER_HEADER = 'x-constellation-ssh-user'

/** Whether that socket exists and this user may open it. */
export function canOpenServiceSocket(): boolean {
  return accessError() === undefined
}

/** Whether an agent runs under the unit, and only the rights of this user keep a command from its socket. */
export function isServiceSocketDenied(): boolean {
  return accessError() === 'EACCES'
}

function accessError(): string | undefined {
  try {
    accessSync(SERVICE_SOCKET, constants.W_OK)
    return undefined
  } catch (error) {
    return (error as NodeJS.ErrnoException).code
  }
}
