/** The value below which this share (0 to 1) of the values lies, interpolated between neighbours. NaN without values. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = Float64Array.from(values).sort()
  const at = (sorted.length - 1) * share
  const [low = Number.NaN, high = Number.NaN] = [sorted[Math.floor(at)], sorted[Math.ceil(at)]]
  return low === high ? low : low + (high - low) * (at % 1)
}

/** The median of one figure over the rounds. */
export function medianOf<K extends string>(rounds: readonly Readonly<Record<K, number>>[], key: K): number {
  return quantile(
    rounds.map((round) => round[key]),
    0.5,
  )
}

/** Measures each side once in every round, and begins each round with the next side. Answers the rounds of each side. */
export async function alternate<S, R>(
  sides: readonly S[],
  rounds: number,
  measure: (side: S) => Promise<R>,
): Promise<R[][]> {
  const all = sides.map((side) => ({ side, results: [] as R[] }))
  for (let round = 0; round < rounds; round++) {
    const first = round % all.length
    for (const { side, results } of [...all.slice(first), ...all.slice(0, first)])
      results.push(await measure(side))
  }
  return all.map(({ results }) => results)
}

/** A measured number with three significant digits; a dash if there is none. */
export function figure(value: number): string {
  return Number.isFinite(value) ? value.toLocaleString('en-US', { maximumSignificantDigits: 3 }) : '–'
}

/** A table in Markdown. */
export function table(head: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const line = (cells: readonly (string | number)[]): string =>
    `| ${cells.map((cell) => (typeof cell === 'number' ? figure(cell) : cell)).join(' | ')} |`
  return [line(head), `${'|---'.repeat(head.length)}|`, ...rows.map(line)].join('\n')
}

export type Comparison = readonly [what: string, ours: number, theirs: number]

/** Our figure divided by the peer's; NaN if the peer answered nothing. */
export function ratio(ours: number, theirs: number): number {
  return Number.isFinite(theirs) && theirs !== 0 ? ours / theirs : Number.NaN
}

/** A table of our figures beside those of a peer. */
export function comparisons(peer: string, rows: readonly Comparison[]): string {
  return table(
    ['', 'constellation', peer, 'ratio'],
    rows.map(([what, ours, theirs]) => [what, ours, theirs, ratio(ours, theirs)]),
  )
}
