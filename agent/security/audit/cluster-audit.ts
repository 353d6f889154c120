import type { Membership } from '../../../discovery/membership/types.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import { compareText } from '../../../runtime/text.ts'
import type { AuditLog } from './audit-log.ts'
import { type AuditMatches, merge, type Search } from './search.ts'

/** The lines of several nodes, and the nodes whose lines are not among them. */
interface ClusterFound extends AuditMatches {
  readonly missing: readonly { readonly node: string; readonly why: string }[]
}

interface ClusterAuditCollaborators {
  readonly auditLog: Pick<AuditLog, 'search'>
  readonly reports: Pick<NodeReports, 'offer' | 'askAll'>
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
      collaborators.auditLog.search(Object(wanted), signal),
    )
  }

  /** Searches the audit log of the node with this name, or of all nodes. */
  async search(wanted: Search, node: string | undefined, signal: AbortSignal): Promise<ClusterFound> {
    const { membership, reports } = this.#with
    const members = membership.members().filter(({ name }) => node === undefined || name === node)
    const gone = members.filter(({ status }) => status === 'failed' || status === 'left')
    let found: AuditMatches = { entries: [], more: false }
    const asked = await reports.askAll(
      members.filter((member) => !gone.includes(member)),
      {
        name: REPORT,
        question: () => wanted,
        // An answer has up to 2 MiB, so each is merged at once and not kept.
        read: (part) => {
          found = merge([found, part as AuditMatches], wanted.limit)
        },
        concurrency: ASKED_AT_ONCE,
        timeoutMs: ANSWER_MS,
        signal,
      },
    )
    const missing = [
      ...gone.map(({ name, status }) => ({ node: name, why: `it has ${status}` })),
      ...[...asked.missing].map(([{ name }, error]) => ({ node: name, why: error.message })),
    ]
    return { ...found, missing: missing.sort((a, b) => compareText(a.node, b.node)) }
  }
}
