import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type { Gauge, Registry } from 'prom-client'
import { LIMITS } from '../../discovery/catalog/limits.ts'
import { holds, readFacts } from '../../discovery/catalog/node-facts.ts'
import type { NodeFact, NodeFacts } from '../../discovery/catalog/types.ts'
import { cutOutput, ProbeTimeoutError, plainText, reason } from '../../discovery/health/probes/probe.ts'
import { backoffMs } from '../../runtime/backoff.ts'
import type { Timer, Timers } from '../../runtime/clock.ts'
import { KeptFile } from '../../runtime/kept-file.ts'
import { MetricGroup } from '../../runtime/metrics.ts'
import { broken, type FactSource, LOOK_MS_MAX } from './source.ts'

/** So many failed looks in a row break a fact. A daemon that restarts is back sooner. */
const FAILURES_MAX = 3
/** Pause after the first failure. It doubles up to the interval of the source. */
const RETRY_MS = 2_000
const SEVERITY = { passing: 0, warning: 1, critical: 2 } as const

interface FactMonitorCollaborators {
  readonly sources: readonly FactSource[]
  /** Gets all facts after each change. */
  readonly publish: (facts: NodeFacts) => void
  readonly timers: Timers
  readonly log: Logger
  readonly metrics: Registry
}

/**
 * Keeps the facts about this node up to date. It remembers them in `<dataDir>/node-facts.json`, so that a restart of the agent
 * withdraws no address and no route.
 */
export class FactMonitor {
  readonly #with: FactMonitorCollaborators
  readonly #file: KeptFile
  readonly #gauge: Gauge<'fact'>
  readonly #facts = new Map<string, NodeFact>()
  /** What ends the look or the pause of each source. */
  readonly #pending = new Map<FactSource, Timer>()
  #saved: NodeFacts = {}
  #running = false

  constructor(options: { readonly dataDir: string }, collaborators: FactMonitorCollaborators) {
    this.#with = collaborators
    this.#file = new KeptFile(
      { path: join(options.dataDir, 'node-facts.json'), throttleMs: 200 },
      collaborators,
    )
    this.#gauge = new MetricGroup(collaborators.metrics, 'constellation_node_fact_').gauge(
      'status',
      'Status of each fact about this node: 0 passing, 1 warning, 2 critical',
      ['fact'],
    )
  }

  /** Publishes what is known without asking anybody, and begins to look. It waits for no answer. */
  async start(): Promise<void> {
    this.#running = true
    this.#saved = await this.#load()
    if (!this.#running) return
    for (const source of this.#with.sources) {
      const kept = this.#saved[source.name]
      const fact = source.first ? source.first(kept) : (kept ?? broken('not checked yet'))
      if (fact !== null) this.#facts.set(source.name, fitted(fact))
    }
    this.#publish()
    for (const source of this.#with.sources) void this.#look(source, 0)
  }

  /** Ends all looks and writes the file. @throws the error of the file system */
  async stop(): Promise<void> {
    this.#running = false
    for (const pending of this.#pending.values()) pending.cancel()
    await this.#file.flush()
  }

  /** @param failures how many looks in a row have failed before this one */
  async #look(source: FactSource, failures: number): Promise<void> {
    const { timers } = this.#with
    const abort = new AbortController()
    this.#pending.set(source, { cancel: () => abort.abort() })
    const timeout = timers.after(LOOK_MS_MAX, () => abort.abort(new ProbeTimeoutError(LOOK_MS_MAX)))
    const { fact, isSure } = await source.look(abort.signal).then(
      (fact) => ({ fact, isSure: true }),
      (error: unknown) => ({ fact: broken(reason(error)), isSure: false }),
    )
    timeout.cancel()
    if (!this.#running) return
    const failed = fact?.status === 'critical' ? failures + 1 : 0
    if (isSure || failed >= FAILURES_MAX || !holds(this.#facts.get(source.name))) this.#set(source.name, fact)
    const pauseMs =
      failed === 0 ? source.intervalMs : backoffMs({ firstMs: RETRY_MS, maxMs: source.intervalMs }, failures)
    this.#pending.set(
      source,
      timers.after(pauseMs, () => void this.#look(source, failed)),
    )
  }

  #set(name: string, found: NodeFact | null): void {
    const fact = found === null ? undefined : fitted(found)
    if (isDeepStrictEqual(this.#facts.get(name), fact)) return
    if (fact === undefined) this.#facts.delete(name)
    else {
      this.#facts.set(name, fact)
      const { status, addresses, output } = fact
      this.#with.log[status === 'passing' ? 'info' : 'warn']({ addresses }, `${name} is ${status}: ${output}`)
    }
    this.#publish()
  }

  #publish(): void {
    const facts = Object.fromEntries(this.#facts)
    this.#with.publish(facts)
    this.#gauge.reset()
    for (const [fact, { status }] of this.#facts) this.#gauge.set({ fact }, SEVERITY[status])
    // The next run reads settings and interfaces before it publishes anything.
    const worthKeeping = Object.fromEntries(
      [...this.#facts].filter(
        ([, fact]) => holds(fact) && fact.source !== 'setting' && fact.source !== 'interface',
      ),
    )
    if (isDeepStrictEqual(worthKeeping, this.#saved)) return
    this.#saved = worthKeeping
    this.#file.save(() => `${JSON.stringify({ format: 1, facts: worthKeeping }, null, 2)}\n`)
  }

  async #load(): Promise<NodeFacts> {
    let facts: NodeFacts = {}
    await this.#file.load((text) => {
      facts = readFacts(JSON.parse(text).facts)
    }, `${this.#file.path} cannot be read: the facts are found out anew`)
    return facts
  }
}

/** The fact within the limits of a record. */
function fitted(fact: NodeFact): NodeFact {
  return {
    ...fact,
    addresses: fact.addresses.slice(0, LIMITS.factAddresses),
    output: plainText(cutOutput(fact.output, LIMITS.factOutputChars)),
  }
}
