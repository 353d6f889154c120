import { useApp } from './app.ts'
import { type Loaded, useLoad } from './load.ts'
import { HOST_KINDS, type Outage, outagesOf, type TimelineMoment } from './moments.ts'

/** Each read asks all nodes. */
const REST_MS = 3000

interface Timeline {
  readonly entries: readonly TimelineMoment[]
  /** The nodes that gave no answer. */
  readonly missing: readonly string[]
}

/** Outages by the name of the host; undefined until they are read. */
export type Outages = ReadonlyMap<string | null, readonly Outage[]> | undefined

export function useTimeline(query: string): Loaded<Timeline> {
  return useLoad(`api/v1/timeline?${query}`, { on: useApp().live.news, restMs: REST_MS })
}

export function useOutages(): Outages {
  const { data } = useTimeline(`limit=2000&kind=${Object.keys(HOST_KINDS).join('&kind=')}`)
  return (
    data &&
    new Map([...Map.groupBy(data.entries, ({ node }) => node)].map(([node, own]) => [node, outagesOf(own)]))
  )
}
