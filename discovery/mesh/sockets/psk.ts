import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { connect, createServer, type TLSSocket } from 'node:tls'
import { MeshError } from '../errors.ts'

const KEY_BYTES = 32
// No authority is trusted, so no certificate can stand in for the key.
const TLS = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256', ca: [] as string[] } as const

/** A key for one socket, in hexadecimal. */
export function drawKey(): string {
  return randomBytes(KEY_BYTES).toString('hex')
}

/** Whether another node sent a well-formed key. */
export function isKey(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{64}$/.test(value)
}

/**
 * Runs TLS 1.3 with a pre-shared key over a TCP connection. Only the holder of the key can be the other end. The connection is
 * destroyed if that fails, or if the signal aborts first.
 * @throws the error of TLS, MeshError `MSH_CLOSED`, or the reason of the signal
 */
export async function secure(
  raw: Socket,
  role: 'client' | 'server',
  key: string,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const { promise, resolve, reject } = Promise.withResolvers<TLSSocket>()
  const psk = Buffer.from(key, 'hex')
  const closed = (): void => reject(new MeshError('MSH_CLOSED', 'the connection ended during its handshake'))
  const abort = (): void => reject(signal.reason)
  raw.once('close', closed)
  signal.addEventListener('abort', abort)
  try {
    if (signal.aborted) abort()
    else if (raw.destroyed) closed()
    else if (role === 'server') {
      createServer({ ...TLS, pskCallback: () => psk }, resolve)
        .on('tlsClientError', reject)
        .emit('connection', raw)
    } else {
      const pskCallback = () => ({ psk, identity: 'constellation' })
      const socket: TLSSocket = connect({ ...TLS, socket: raw, pskCallback }, () => resolve(socket))
      socket.on('error', reject)
    }
    // An error also closes the socket. Its user need not listen to both.
    return (await promise).on('error', () => {})
  } catch (error) {
    raw.destroy()
    throw error
  } finally {
    raw.off('close', closed)
    signal.removeEventListener('abort', abort)
  }
}
