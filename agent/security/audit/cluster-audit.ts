import type { Membership } from '../../../discovery/membership/types.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import type { AuditRecord } from './audit-log.ts'
import { type Found, merge, type Search } from './search.ts'

/** The lines of several nodes, and the nodes whose lines are not among them. */
interface ClusterFound extends Found {
  readonly missing: readonly { readonly node: string; readonly why: string }[]
}

interface ClusterAuditCollaborators {
  readonly record: Pick<AuditRecord, 'search'>
  readonly reports: Pick<NodeReports, 'offer' | 'ask'>
  readonly membership: Pick<Membership, 'members'>
}

const REPORT = 'audit'
const ANSWER_MS = 15_000
const ASKED_AT_ONCE = 32

/** Reads the records of all nodes over the mesh. It needs no leader. */
export class ClusterAudit {
  readonly #with: ClusterAuditCollaborators

  constructor(collaborators: ClusterAuditCollaborators) {
    this.#with = collaborators
    collaborators.reports.offer(REPORT, (wanted, _from, signal) =>
      collaborators.record.search(Object(wanted), signal),
    )
  }

  /** Searches the record of the node with this name, or of all nodes. */
  async search(wanted: Search, node: string | undefined, signal: AbortSignal): Promise<ClusterFound> {
    const { membership, reports } = this.#with
    const members = membership
      .members()
      .filter(({ name }) => node === undefined || name === node)
      .values()
    const missing: ClusterFound['missing'][number][] = []
    let found: Found = { entries: [], more: false }
    const askInTurn = async (): Promise<void> => {
      for (const { id, name, status } of members) {
        try {
          if (status === 'failed' || status === 'left') throw new Error(`it has ${status}`)
          const part = await reports.ask(id, REPORT, wanted, { timeoutMs: ANSWER_MS, signal })
          found = merge([found, part as Found], wanted.limit)
        } catch (error) {
          missing.push({ node: name, why: (error as Error).message })
        }
      }
    }
    await Promise.all(Array.from({ length: ASKED_AT_ONCE }, askInTurn))
    return { ...found, missing: missing.sort((a, b) => (a.node < b.node ? -1 : 1)) }
  }
}
