import { ask } from '../../../test/real/http.ts'
import type { Seat } from './programs.ts'

/** Scrapes an agent. The answer gives the values of a metric, one for each set of labels. */
export async function metricsOf({ port }: Seat): Promise<(name: string) => readonly number[]> {
  const lines = (await ask(port, '/metrics', { timeoutMs: 60_000 })).text.split('\n')
  return (name) =>
    lines.filter((line) => line.split(/[ {]/)[0] === name).map((line) => Number(line.split(' ').at(-1)))
}
