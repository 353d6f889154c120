import type { VNode } from 'preact'
import type { HostRow } from '../data/hosts.ts'
import { counted, joined } from '../data/words.ts'
import { Table } from './layout.tsx'
import { Named, State } from './text.tsx'

export function HostTable({
  rows,
  first,
}: {
  readonly rows: readonly HostRow[]
  readonly first?: number
}): VNode {
  return (
    <Table kind="states" columns={['Host', 'State', 'What it does', 'Services']} rows={rows} first={first}>
      {(row) => (
        <tr key={row.id}>
          <th scope="row">
            <Named kind="hosts" name={row.name} />
          </th>
          <td>
            <State of={row} />
          </td>
          <td>
            {joined([row.doubts, row.duties]) || <span class="quiet">{row.address}</span>}
            {row.status === 'alive' && <small>{joined([row.maintenance, row.finding?.seen])}</small>}
          </td>
          <td class="end wide quiet">{counted(row.services, 'service')}</td>
        </tr>
      )}
    </Table>
  )
}
