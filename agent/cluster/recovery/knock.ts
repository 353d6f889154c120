/* Tells a host that is off from one whose agent is stopped or hangs. The containers of the second kind still run. */

import { connect } from 'node:net'
import { parseHostPort } from '../../config/host-port.ts'
import { hostOf, type RosterSources } from '../joining/member/roster.ts'

const DIAL_MS = 1000

/** Returns why the other host of two does not count as off; null if it is silent, or is behind NAT and cannot be dialled. */
export async function whyOtherHostIsOn(
  sources: RosterSources,
  other: string | undefined = sources.client.status().pair?.other,
): Promise<string | null> {
  if (other === undefined) return null
  const { name, address, behindNat } = hostOf(sources, other)
  const answer = behindNat ? 'silent' : await knock(address)
  if (answer === 'silent') return null
  const sign =
    answer === 'accepted'
      ? `${name} answers at ${address}, and a takeover is only for a host that is off`
      : `${name} is on, but its agent does not answer at ${address}: start the agent, or switch ${name} off`
  return `${sign}. If ${name} is off and another device answers in its place, repeat this with --force`
}

/** Tries to connect to an address. A host that is on refuses the connection if nothing listens there. */
export function knock(address: string): Promise<'accepted' | 'refused' | 'silent'> {
  return new Promise((resolve) => {
    try {
      const { host, port } = parseHostPort(address)
      const socket = connect({ host, port })
      const end = (answer: Parameters<typeof resolve>[0]) => {
        socket.destroy()
        resolve(answer)
      }
      socket.setTimeout(DIAL_MS, () => end('silent'))
      socket.once('connect', () => end('accepted'))
      socket.once('error', ({ code }: NodeJS.ErrnoException) =>
        end(code === 'ECONNREFUSED' ? 'refused' : 'silent'),
      )
    } catch {
      resolve('silent')
    }
  })
}
