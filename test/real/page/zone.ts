import type { DnsRequest, DnsResponse } from '../../../providers/public-dns/keeper/requests.ts'

/** A writer of DNS with one zone, whose plan `p1` waits to be applied. */
export function unconfirmedZone(): { ask(order: DnsRequest): Promise<DnsResponse> } {
  let isApplied = false
  const set = (address: string) => ({ values: [address], ttlSeconds: 60, proxied: false })
  const record = { name: 'blog.example.com', type: 'A' }
  const change = {
    ...record,
    action: 'update',
    before: set('192.0.2.1'),
    after: set('192.0.2.2'),
    result: 'planned',
    why: null,
  } as const
  return {
    async ask({ action, plan }) {
      isApplied ||= action === 'apply' && plan === 'p1'
      const changes = isApplied ? [] : [change]
      const answers = {
        status: { state: isApplied ? 'in-sync' : 'unconfirmed', detail: null, pending: changes.length },
        export: { records: [{ ...record, ...change.after, source: 'service blog' }] },
      }
      const answer = answers[action] ?? { error: null, id: 'p1', mode: 'unconfirmed', changes }
      return {
        node: 'n1',
        writer: 'n1',
        zones: [{ zone: 'example.com', provider: 'rfc2136', problems: [], ...answer }],
      }
    },
  }
}
