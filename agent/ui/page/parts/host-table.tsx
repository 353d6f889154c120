import type { VNode } from 'preact'
import type { HostRow } from '../data/hosts.ts'
import type { Outages } from '../data/timeline.ts'
import { counted, joined } from '../data/words.ts'
import { Day } from './day.tsx'
import { Table } from './layout.tsx'
import { Named, State, Time } from './text.tsx'

interface HostTableProps {
  readonly rows: readonly HostRow[]
  readonly first?: number
  readonly outages?: Outages
}

export function HostTable({ rows, first, outages }: HostTableProps): VNode {
  return (
    <Table
      kind="states"
      columns={['Host', 'State', 'What it does', 'Last 24 hours', 'Services']}
      rows={rows}
      first={first}
    >
      {(row) => {
        const own = outages?.get(row.name) ?? []
        const isAlive = row.status === 'alive'
        return (
          <tr key={row.id}>
            <th scope="row">
              <Named kind="hosts" name={row.name} />
            </th>
            <td>
              <State of={row} />
            </td>
            <td>
              {joined([row.doubts, row.duties]) || <span class="quiet">{row.address}</span>}
              {!isAlive && own[0]?.to === null && (
                <span class="quiet">
                  {' '}
                  · since <Time at={own[0].from} />
                </span>
              )}
              {isAlive && <small>{joined([row.maintenance, row.finding?.seen])}</small>}
            </td>
            <td class="end wide">
              {outages && (isAlive || own.length > 0) && <Day outages={own} isAlive={isAlive} />}
            </td>
            <td class="end wide quiet">{counted(row.services, 'service')}</td>
          </tr>
        )
      }}
    </Table>
  )
}
