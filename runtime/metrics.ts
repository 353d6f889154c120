import { Counter, Gauge, Histogram, type Registry } from 'prom-client'

/** One series: the values of its labels in the order of their names, and then its own value. */
export type Series = readonly [...labels: string[], value: number]

/** Answers the present value. It is called at each scrape. */
type Read<T> = () => T | Promise<T>

/**
 * Makes the metrics whose names begin with one prefix. Without a registry they work, but nobody publishes them. The methods
 * that begin with `read` ask for the value at each scrape, so they cost nothing in between.
 */
export class MetricGroup {
  readonly #registers: Registry[]
  readonly #prefix: string

  constructor(registry: Registry | undefined, prefix: string) {
    this.#registers = registry ? [registry] : []
    this.#prefix = prefix
  }

  counter<L extends string = never>(name: string, help: string, labels: readonly L[] = []): Counter<L> {
    return new Counter(this.#options(name, help, labels))
  }

  gauge<L extends string = never>(name: string, help: string, labels: readonly L[] = []): Gauge<L> {
    return new Gauge(this.#options(name, help, labels))
  }

  histogram(name: string, help: string, buckets: number[], labels: readonly string[] = []): Histogram {
    return new Histogram({ ...this.#options(name, help, labels), buckets })
  }

  readGauge(name: string, help: string, read: Read<number>): void {
    this.readGauges(name, help, [], () => whenRead(read, (value) => [[value]]))
  }

  /** `read` answers the total so far. */
  readCounter(name: string, help: string, read: Read<number>): void {
    this.readCounters(name, help, [], () => whenRead(read, (value) => [[value]]))
  }

  /** A gauge with labels. A series disappears when `read` no longer answers it. */
  readGauges(name: string, help: string, labels: readonly string[], read: Read<readonly Series[]>): void {
    const collect = () => whenRead(read, (all) => refill(gauge, all))
    const gauge: Gauge = new Gauge({ ...this.#options(name, help, labels), collect })
  }

  /** A counter with labels. `read` answers the totals so far. */
  readCounters(name: string, help: string, labels: readonly string[], read: Read<readonly Series[]>): void {
    const collect = () => whenRead(read, (all) => refill(counter, all))
    const counter: Counter = new Counter({ ...this.#options(name, help, labels), collect })
  }

  #options<L extends string>(name: string, help: string, labelNames: readonly L[]) {
    return { name: this.#prefix + name, help, labelNames, registers: this.#registers }
  }
}

/** A value that is there at once is used at once, so that such metrics of one scrape show the same moment. */
function whenRead<T, R>(read: Read<T>, use: (value: T) => R): R | Promise<R> {
  const value = read()
  return value instanceof Promise ? value.then(use) : use(value)
}

function refill(metric: Counter | Gauge, all: readonly Series[]): void {
  metric.reset()
  for (const series of all) metric.labels(...(series.slice(0, -1) as string[])).inc(series.at(-1) as number)
}
