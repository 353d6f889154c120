import { codeList, withRows } from './tables.ts'

/** A metric as prom-client keeps it. */
export interface MetricSpec {
  readonly name: string
  readonly type: string
  readonly labelNames: readonly string[]
  readonly help: string
}

/** The page with an up-to-date row for each of our own metrics. @throws Error if it has no block for one */
export function withMetrics(text: string, metrics: readonly MetricSpec[]): string {
  const rows = metrics
    .filter(({ name }) => !/^(process|nodejs)_/.test(name))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, type, labelNames, help }) => ({
      name,
      cells: [codeList([name]), type, codeList(labelNames), help.replace(/\.$/, '')],
    }))
  return withRows(text, 'metrics', ['Metric', 'Type', 'Labels', 'Meaning'], rows)
}
