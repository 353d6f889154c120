import type { SessionSpec } from '../../../consensus/client.ts'
import { SERF_HEALTH } from '../../../discovery/catalog/shapes.ts'
import type { Catalog, CatalogNode } from '../../../discovery/catalog/types.ts'

/** What a session depends on: its node, and the checks it names. */
type CheckedSession = Pick<SessionSpec, 'node' | 'nodeChecks' | 'serviceChecks'>

/** Why a session may not begin, or may not go on. `check`: its id. */
export type SessionFault =
  /** The catalog does not show the node: nobody knows it, or it left. */
  | { readonly kind: 'node-missing' }
  /** The membership says that the node failed. So `serfHealth` is critical, and nobody runs its other checks. */
  | { readonly kind: 'node-failed' }
  | { readonly kind: 'check-missing'; readonly check: string }
  | { readonly kind: 'check-critical'; readonly check: string }

/** Ids of the checks that a session names, of its node and of services on it. A session without any ends only by its TTL. */
export function checkIds(session: CheckedSession): readonly string[] {
  return [...session.nodeChecks, ...(session.serviceChecks ?? []).map(({ id }) => id)]
}

/**
 * The first fault in what a session depends on, according to this node's catalog; null if there is none. A session that names
 * no checks only needs its node to exist.
 */
export function sessionFault(
  session: CheckedSession,
  catalog: Pick<Catalog, 'node' | 'nodes'>,
): SessionFault | null {
  const node = nodeNamed(session.node, catalog)
  if (node === undefined) return { kind: 'node-missing' }
  const ids = checkIds(session)
  if (ids.length > 0 && !node.alive) return { kind: 'node-failed' }
  for (const check of ids) {
    const watched = check === SERF_HEALTH && node.record.declared === undefined
    const status = watched ? 'passing' : node.record.checks.get(check)?.status
    if (status === undefined) return { kind: 'check-missing', check }
    if (status === 'critical') return { kind: 'check-critical', check }
  }
  return null
}

/** Why a session cannot be created, in Consul's words; null if it can. */
export function validateSessionChecks(
  session: CheckedSession,
  catalog: Pick<Catalog, 'node' | 'nodes'>,
): string | null {
  const fault = sessionFault(session, catalog)
  switch (fault?.kind) {
    case undefined:
      return null
    case 'node-missing':
      return 'Missing node registration'
    case 'node-failed':
      return `Check '${SERF_HEALTH}' is in critical state`
    case 'check-missing':
      return `Missing check '${fault.check}' registration`
    case 'check-critical':
      return `Check '${fault.check}' is in critical state`
  }
}

/** The node with this name. A living one wins: after a node was set up again with a new id, its old record may still be shown. */
function nodeNamed(name: string, catalog: Pick<Catalog, 'node' | 'nodes'>): CatalogNode | undefined {
  const node = catalog.node(name)
  if (node?.alive) return node
  return catalog.nodes().find(({ alive, record }) => alive && record.name === name) ?? node
}
