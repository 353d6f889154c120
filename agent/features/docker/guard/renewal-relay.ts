import { hkdfSync } from 'node:crypto'
import type { Socket } from 'node:net'
import { keyToText, LEASE_PREFIX, textToKey } from '../../../../consensus/client.ts'
import { splitHostPort } from '../../../../discovery/health/probes/address.ts'
import { isBehindNat } from '../../../../discovery/membership/nat.ts'
import { encodeTicket } from '../../../../discovery/mesh/transport/ticket.ts'
import type { RenewalOrder } from '../../../../providers/guard/files.ts'
import { PROJECT_LEASES } from '../../../../providers/guard/lease-names.ts'
import { type Level, levelOf } from '../../../cluster/levels/table.ts'
import type { Host } from '../../../contract/host.ts'

/** What a guard needs to have one session renewed. */
export type RenewalAccess = Pick<RenewalOrder, 'greeting' | 'key' | 'peers'>

type RelayHost = Pick<Host, 'node' | 'mesh' | 'membership' | 'client' | 'snapshots' | 'log'>

/** An older node would count the connection of a guard as a failed handshake. Nothing is stored, so the cluster's level does not rise. */
const RELAYING_LEVEL: Level = 8
const PEERS_MAX = 6
const ANSWER_MS = 5_000
const CONNECTIONS_MAX = 64
const TICKET_BYTES = 16
const KEY_BYTES = 32

/** Lets the guards of other hosts renew their sessions through this agent. It runs on every node, also on one without Docker. */
export function relayRenewals(host: RelayHost): void {
  const { mesh, snapshots, log } = host
  let connections = 0
  const answer = async (socket: Socket): Promise<void> => {
    const signal = AbortSignal.timeout(ANSWER_MS)
    connections++
    socket.on('error', () => {}).once('close', () => connections--)
    signal.addEventListener('abort', () => socket.destroy())
    const { answerRenewal } = await import('../../../../providers/guard/renewal-wire.ts')
    await answerRenewal(socket, {
      keysOf: (session) => snapshots.clusterKeys().map((key) => sessionKey(key, session)),
      renew: (session) => renewFor(host, session, signal),
    })
  }
  mesh.onTicket((ticket) => {
    if (connections >= CONNECTIONS_MAX || !snapshots.clusterKeys().some((key) => ticketOf(key) === ticket))
      return false
    return (socket) =>
      void answer(socket).catch((err: unknown) => {
        socket.destroy()
        log.debug({ err }, 'a renewal for the guard of another host has failed')
      })
  })
}

/** Returns the function that tells what this host's guard needs to renew a session; null if there is no host to do it through. */
export function renewalAccess({
  node,
  membership,
  snapshots,
}: RelayHost): (session: string) => RenewalAccess | null {
  let known: { readonly of: string; readonly greeting: string; readonly key: string } | undefined
  return (session) => {
    const [clusterKey] = snapshots.clusterKeys()
    const peers = membership
      .members()
      .filter((each) => each.name !== node && /^(alive|suspect)$/.test(each.status))
      .filter((each) => levelOf(each) >= RELAYING_LEVEL)
      // A host behind NAT can be dialled only from its own network.
      .sort((a, b) => Number(isBehindNat(a)) - Number(isBehindNat(b)))
      .slice(0, PEERS_MAX)
      .flatMap(({ address }) => splitHostPort(address) ?? [])
    if (clusterKey === undefined || peers.length === 0) return null
    const of = `${session} ${Buffer.from(clusterKey).toString('hex')}`
    if (known?.of !== of) {
      const greeting = encodeTicket(ticketOf(clusterKey)).toString('hex')
      known = { of, greeting, key: sessionKey(clusterKey, session).toString('hex') }
    }
    return { greeting: known.greeting, key: known.key, peers }
  }
}

/** Renews a session, and returns the leases of projects that it holds afterwards. A host that was removed from the cluster gets none. */
async function renewFor(
  { client, membership }: RelayHost,
  id: string,
  signal: AbortSignal,
): Promise<string[]> {
  const owner = (await client.read('stale', { signal })).view.session(id)?.node
  if (!membership.members().some(({ name, status }) => name === owner && status !== 'left')) return []
  if ((await client.renewSession(id, { signal, relayed: true })) === null) return []
  const { view } = await client.read('consistent', { signal })
  return view
    .kvList(textToKey(LEASE_PREFIX + PROJECT_LEASES))
    .flatMap(({ key, session }) =>
      session === id ? decodeURIComponent(keyToText(key).slice(LEASE_PREFIX.length)) : [],
    )
}

/** The key opens nothing but the renewal of this one session, and so ends with it. */
function sessionKey(clusterKey: Uint8Array, session: string): Buffer {
  return derive(clusterKey, `session ${session}`, KEY_BYTES)
}

function ticketOf(clusterKey: Uint8Array): string {
  return derive(clusterKey, 'ticket', TICKET_BYTES).toString('hex')
}

function derive(clusterKey: Uint8Array, purpose: string, bytes: number): Buffer {
  return Buffer.from(hkdfSync('sha256', clusterKey, '', `constellation guard ${purpose}`, bytes))
}
