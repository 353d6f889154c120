import { connect } from 'node:net'

/** Whether a TCP port accepts a connection in time. It sends nothing, since a stranger may have the address. Never rejects. */
export function takesConnections(
  place: { readonly host: string; readonly port: number },
  timeoutMs: number,
): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ ...place, timeout: timeoutMs })
    const end = (isOpen: boolean) => (): void => {
      socket.destroy()
      resolve(isOpen)
    }
    socket.on('connect', end(true)).on('error', end(false)).on('timeout', end(false))
  })
}
