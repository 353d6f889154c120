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

/** Whether a host accepts or refuses a connection before the signal. Never rejects. */
export function placeAnswers(
  place: { readonly host: string; readonly port: number },
  signal: AbortSignal,
): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ ...place, signal }, () => {
      resolve(true)
      socket.destroy()
    })
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED'))
  })
}
