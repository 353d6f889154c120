import type { Duplex } from 'node:stream'
import { firstSign } from '../bytes/first-sign.ts'
import type { Upstream } from '../traffic.ts'

const REQUEST_LINE = /^[A-Z-]+ \S+ HTTP\/1\.1\r\n/

/**
 * Joins a connection from Traefik to a fallback copy, and asks that copy to close it after one request; `TunnelListeners` explains
 * why. Anything but a plain HTTP/1.1 request passes unchanged. Never rejects.
 */
export async function joinFallback(client: Duplex, upstream: Upstream): Promise<void> {
  await Promise.race([firstSign(client), upstream.heard()])
  const first: Buffer | null = client.read()
  if (first !== null) client.unshift(withClose(first))
  upstream.join(client)
}

function withClose(bytes: Buffer): Buffer {
  const end = bytes.indexOf('\r\n\r\n')
  const head = bytes.toString('latin1', 0, Math.max(0, end + 2))
  // An upgrade has this header, and must keep its connection.
  if (!REQUEST_LINE.test(head) || /\r\nconnection:/i.test(head)) return bytes
  return Buffer.concat([Buffer.from(`${head}Connection: close\r\n`, 'latin1'), bytes.subarray(head.length)])
}
