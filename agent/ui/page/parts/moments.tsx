import type { VNode } from 'preact'
import { url } from '../data/api.ts'
import { folded, type TimelineMoment } from '../data/moments.ts'
import { useTimeline } from '../data/timeline.ts'
import { listed } from '../data/words.ts'
import { Await, Section, Table } from './layout.tsx'
import { Time } from './text.tsx'

const LATEST = 6

export function Moments({
  moments,
  missing,
}: {
  readonly moments: readonly TimelineMoment[]
  readonly missing: readonly string[]
}): VNode {
  return (
    <>
      <Table kind="pairs" columns={['When', 'What']} rows={moments} empty="Nothing in the last 24 hours.">
        {({ at, text }) => (
          <tr>
            <td class="when">
              <Time at={at} />
            </td>
            <td>{text}</td>
          </tr>
        )}
      </Table>
      {missing.length > 0 && <small class="empty">This lacks what only {listed(missing)} saw.</small>}
    </>
  )
}

/** The latest entries about the cluster, or about one host or service. */
export function WhatMoved({
  node = '',
  service = '',
}: {
  readonly node?: string
  readonly service?: string
}): VNode {
  const loaded = useTimeline(url`limit=200&node=${node}&service=${service}`)
  return (
    <Section title="Recent events" note={<a href={url`#/timeline/${node || service}`}>last 24 hours</a>}>
      <Await loaded={loaded}>
        {({ entries, missing }) => <Moments moments={folded(entries).slice(0, LATEST)} missing={missing} />}
      </Await>
    </Section>
  )
}
