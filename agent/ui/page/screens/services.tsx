import type { VNode } from 'preact'
import { useApp } from '../data/app.ts'
import { download } from '../data/download.ts'
import { judgeHosts } from '../data/hosts.ts'
import type { ClusterOverview } from '../data/live.ts'
import { searchText, servicesCsv } from '../data/services.ts'
import { counted, matches, tally } from '../data/words.ts'
import { HostTable } from '../parts/host-table.tsx'
import { Head, Section } from '../parts/layout.tsx'
import { IndirectServices } from '../parts/reach.tsx'
import { IdleContainers, ServiceTable } from '../parts/service-table.tsx'

export function ServicesScreen({
  cluster,
  search,
}: {
  readonly cluster: ClusterOverview
  readonly search: string
}): VNode {
  const all = useApp().rows.value
  const isAll = search.trim() === ''
  const rows = isAll ? all : all.filter((row) => matches(searchText(row), search))
  const hosts = isAll
    ? []
    : judgeHosts(cluster).filter(({ name, address }) => matches(`${name} ${address}`, search))
  return (
    <>
      <Head title={isAll ? 'Services' : `Search for “${search}”`}>
        {rows.length > 0 && (
          <button type="button" onClick={() => download('services.csv', 'text/csv', servicesCsv(rows))}>
            Export as CSV
          </button>
        )}
      </Head>
      {hosts.length > 0 && (
        <Section title={counted(hosts.length, 'host')}>
          <HostTable rows={hosts} first={3} />
        </Section>
      )}
      <Section title={<span aria-live="polite">{counted(rows.length, 'service')}</span>} note={tally(rows)}>
        <ServiceTable
          rows={rows}
          empty={isAll ? undefined : 'No service has this in its name, hosts, rules or containers.'}
        />
      </Section>
      <IndirectServices shown={rows} />
      <IdleContainers hosts={cluster.hosts} search={search} />
    </>
  )
}
