import type { VNode } from 'preact'
import type { Outage } from '../data/moments.ts'
import { clock } from '../data/words.ts'

const WIDTH = 144
const MARK = 2
const DAY_MS = 86_400_000

/** The last 24 hours of a host as a bar. `isAlive`: an outage without a known end is over all the same. */
export function Day({
  outages,
  isAlive,
}: {
  readonly outages: readonly Outage[]
  readonly isAlive: boolean
}): VNode {
  const now = Date.now()
  const xOf = (at: number): number => Math.round(WIDTH * (1 - (now - at) / DAY_MS))
  const said = outages
    .slice(0, 5)
    .map(({ word, from, to }) => `${word} from ${clock(from)}${to === null ? '' : ` to ${clock(to)}`}`)
  return (
    <svg class="day" viewBox={`0 0 ${WIDTH} 10`} role="img">
      <title>{said.join(', ') || 'no outage began in the last 24 hours'}</title>
      {outages.toReversed().map(({ from, to, tone }) => {
        const x = Math.min(WIDTH - MARK, xOf(from))
        return (
          <rect
            key={from + tone}
            class={tone}
            x={x}
            width={Math.max(MARK, xOf(to ?? (isAlive ? from : now)) - x)}
            height="10"
          />
        )
      })}
    </svg>
  )
}
