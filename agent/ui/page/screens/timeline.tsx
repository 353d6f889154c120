import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { folded } from '../data/moments.ts'
import { useTimeline } from '../data/timeline.ts'
import { counted, matches } from '../data/words.ts'
import { Await, Head, Section } from '../parts/layout.tsx'
import { Moments } from '../parts/moments.tsx'

const LIMIT = 5000

/** `about`: what the filter holds at first. */
export function TimelineScreen({ about }: { readonly about: string }): VNode {
  const [words, setWords] = useState(about)
  const loaded = useTimeline(`limit=${LIMIT}`)
  const filter = (
    <input
      aria-label="Only entries with"
      placeholder="Only entries with"
      value={words}
      onInput={(event) => setWords(event.currentTarget.value)}
    />
  )
  return (
    <>
      <Head title="Timeline" note="The events that all hosts have recorded." />
      <Section
        title={
          loaded.data?.entries.length === LIMIT ? `The last ${counted(LIMIT, 'event')}` : 'Last 24 hours'
        }
        note={filter}
      >
        <Await loaded={loaded}>
          {({ entries, missing }) => (
            <Moments
              missing={missing}
              moments={
                words === ''
                  ? folded(entries)
                  : entries.filter(({ text, service }) => matches(`${text} ${service ?? ''}`, words))
              }
            />
          )}
        </Await>
      </Section>
    </>
  )
}
