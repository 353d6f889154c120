import { ADDRESS_PREFIX } from '../state/keys.ts'

/** The name of the session with which an agent holds the leases that every node may have. */
export const AGENT_SESSION_NAME = 'constellation agent'

/** The name of the session with which a node claims the leases below a prefix. */
export function claimSessionName(prefix: string, nodeId: string, suffix = ''): string {
  return `constellation ${prefix.replace(/\/$/, '')}${suffix} ${nodeId}`
}

/** Whether a session holds the leases of an agent. The id of every node is an Ed25519 peer id, and those all begin alike. */
export function isAgentSession({ name }: { readonly name: string }): boolean {
  // The session that locks a floating address is named after its key.
  if (name.startsWith(ADDRESS_PREFIX)) return true
  return name === AGENT_SESSION_NAME || /^constellation \S+ 12D3KooW\w{44}$/.test(name)
}
