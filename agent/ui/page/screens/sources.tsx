import type { VNode } from 'preact'
import type { SourceList } from '../../../features/sources/api/answers.ts'
import { url } from '../data/api.ts'
import { useApp } from '../data/app.ts'
import { useLoad } from '../data/load.ts'
import { originText, sourceStanding } from '../data/sources.ts'
import { joined, worstFirst } from '../data/words.ts'
import { Await, Head, Section, Table } from '../parts/layout.tsx'
import { Prose, State } from '../parts/text.tsx'
import { STALE } from './projects.tsx'

/** Each read asks all hosts. */
export const SOURCES_REST_MS = 1000
const FIRST =
  'There is no source yet. Add one with `sudo constellation files add NAME URL` or `sudo constellation files push NAME DIR`.'

export function SourcesScreen(): VNode {
  const loaded = useLoad<SourceList>('api/v1/files', { on: useApp().live.beats, restMs: SOURCES_REST_MS })
  return (
    <>
      <Head
        title="Files"
        note={joined(['Sources that are kept equal on all hosts', loaded.data?.mayBeStale && STALE])}
      />
      <Await loaded={loaded}>{(list) => <Sources {...list} />}</Await>
    </>
  )
}

function Sources({ sources }: SourceList): VNode {
  return (
    <Section title="Failures first">
      <Table
        kind="states"
        columns={['Source', 'State', 'Details']}
        rows={sources.map((each) => ({ ...each, ...sourceStanding(each) })).sort(worstFirst)}
        empty={<Prose text={FIRST} />}
      >
        {(row) => {
          const failed = row.hosts.find(({ state }) => state === 'failed')
          const why = row.fetch?.error ?? (failed && `${failed.node}: ${failed.text}`)
          return (
            <tr key={row.name}>
              <th scope="row">
                <a href={url`#/files/${row.name}`}>{row.name}</a>
              </th>
              <td>
                <State of={row} />
              </td>
              <td>
                <Prose text={joined([row.text, why])} />
                <small>{originText(row)}</small>
              </td>
            </tr>
          )
        }}
      </Table>
    </Section>
  )
}
