import type { Logger } from 'pino'
import { Listeners } from '../../runtime/listeners.ts'
import type { PeerId } from '../mesh/types.ts'
import { sameEntry } from './delta.ts'
import { CatalogError } from './errors.ts'
import { LIMITS } from './limits.ts'
import { readFacts } from './node-facts.ts'
import { requirementBytes, withRequirements } from './requirements.ts'
import { ServicesFile } from './services-file.ts'
import { readCheck, readService } from './shapes.ts'
import type { HealthCheck, LocalCatalog, NodeFacts, NodeRecord, ServiceInstance } from './types.ts'

type Entry = ServiceInstance | HealthCheck

/** The owner of the record. `incarnation` must be higher than in any earlier run. */
interface LocalIdentity {
  readonly id: PeerId
  readonly name: string
  /** Host part of the mesh address. */
  readonly address: string
  readonly meta: Readonly<Record<string, string>>
  readonly incarnation: number
}

/** Returns the last result of a check in the previous run of the agent; undefined if it is unknown. */
export type LastResult = (id: string) => Pick<HealthCheck, 'status' | 'output'> | undefined

/** Adds to an instance of this node what its source cannot know. It answers the same object if there is nothing to change. */
export type Amendment = (service: ServiceInstance) => ServiceInstance

/** Most characters of all outputs together, so that a node with many checks has room for their results. */
const OUTPUTS_CHARS_MAX = 128 * 1024
const OUTPUT_CHARS_MIN = 128

/** A new output with the same status is published with this delay, since some outputs change with every run. */
const OUTPUT_INTERVAL_MS = 10_000

interface LocalRecordCollaborators {
  readonly log: Logger
  /** Without it every check is critical until it has run. */
  readonly lastResult?: LastResult
  /** Calls `fire` once after `delayMs`; returns a function that cancels it. Default: a timer that does not keep the process alive. */
  readonly after?: (delayMs: number, fire: () => void) => () => void
}

export interface LocalRecordOptions {
  readonly dataDir: string
  /** Default {@link OUTPUT_INTERVAL_MS}. */
  readonly outputIntervalMs?: number
}

/**
 * This node's own record. Every change makes a new immutable {@link NodeRecord} with the next sequence number. Changes are
 * published at once, except new outputs of checks with the same status: those are published together, every ten seconds.
 */
export class LocalRecord implements LocalCatalog {
  readonly #outputIntervalMs: number
  readonly #after: NonNullable<LocalRecordCollaborators['after']>
  readonly #file: ServicesFile
  readonly #listeners = new Listeners<[NodeRecord]>()
  readonly #bytes = new Map<string, number>()
  #lastResult: LastResult
  readonly #amendments: Amendment[] = []
  readonly #log: Logger
  #record: NodeRecord | null = null
  /** `#record` with the checks of requirements. They follow from it, so they are not kept on disk and cannot be removed. */
  #complete: NodeRecord | null = null
  #published: NodeRecord | null = null
  #cancelLater: (() => void) | null = null
  #bytesTotal = 0
  #facts: Pick<NodeRecord, 'facts'> = {}

  constructor(options: LocalRecordOptions, collaborators: LocalRecordCollaborators) {
    this.#outputIntervalMs = options.outputIntervalMs ?? OUTPUT_INTERVAL_MS
    this.#after = collaborators.after ?? afterTimer
    this.#file = new ServicesFile(options, collaborators)
    this.#log = collaborators.log
    this.#lastResult = collaborators.lastResult ?? (() => undefined)
  }

  /**
   * Loads the registrations of earlier runs. Their checks have their last result, or are critical if that is unknown, until the
   * runner replaces them.
   * @throws CatalogError `CAT_FILE_DAMAGED` or `CAT_FILE_FAILED`
   */
  async open(identity: LocalIdentity): Promise<void> {
    const { services: stored, checks: kept } = await this.#file.load()
    const { id, name, address, meta, incarnation } = identity
    this.#bytes.clear()
    this.#bytesTotal = 0
    for (const service of stored) this.#count(serviceKey(service.id), service)
    for (const check of kept) this.#count(checkKey(check.id), check)
    const services = stored.map((service) => this.#amendedAsFits(service))
    const checks = this.#withLastResults(kept, this.#bytesTotal)
    for (const check of checks) this.#count(checkKey(check.id), check)
    this.#record = Object.freeze({
      id,
      name,
      address,
      meta,
      ...this.#facts,
      version: Object.freeze({ incarnation, sequence: 0 }),
      services: new Map(services.map((service) => [service.id, service])),
      checks: new Map(checks.map((check) => [check.id, check])),
    })
    this.#complete = withRequirements(this.#record)
    this.#published = this.#complete
  }

  /** Has `open` ask `lastResult` first, for checks whose source keeps their results by itself. */
  recall(lastResult: LastResult): void {
    const otherwise = this.#lastResult
    this.#lastResult = (id) => lastResult(id) ?? otherwise(id)
  }

  /** Cancels a delayed publication. */
  close(): void {
    this.#cancelLater?.()
    this.#cancelLater = null
  }

  /** The current record. @throws CatalogError `CAT_NOT_STARTED` */
  record(): NodeRecord {
    this.#complete ??= withRequirements(this.#registered())
    return this.#complete
  }

  #registered(): NodeRecord {
    if (!this.#record) throw new CatalogError('CAT_NOT_STARTED', 'the catalog has not started')
    return this.#record
  }

  /** The record as last published, which may lack the newest outputs of checks. @throws CatalogError `CAT_NOT_STARTED` */
  published(): NodeRecord {
    return this.#published ?? this.record()
  }

  /** @param bytes size of all entries without outputs */
  #withLastResults(kept: readonly HealthCheck[], bytes: number): readonly HealthCheck[] {
    const outputChars = outputCharsMax(kept.length)
    let bytesLeft = LIMITS.recordBytes - bytes
    return kept.map((check) => {
      const last = this.#lastResult(check.id)
      if (last === undefined) return check
      const output = last.output.slice(0, outputChars)
      bytesLeft -= sizeOf(output)
      return readCheck({ ...check, status: last.status, output: bytesLeft > 0 ? output : '' })
    })
  }

  /** Adds or replaces an instance. @throws CatalogError `CAT_INVALID` or `CAT_TOO_LARGE`, without any change */
  putService(service: ServiceInstance): void {
    this.#put(this.#amendments.reduce(amended, readService(service)))
  }

  #put(next: ServiceInstance): void {
    const record = this.#registered()
    if (sameEntry(record.services.get(next.id), next)) return
    this.#reserve(serviceKey(next.id), next, `service ${next.id}`)
    this.#commit({ ...record, services: new Map(record.services).set(next.id, next) }, true)
  }

  /**
   * Applies `amendment` to every instance as it is loaded or registered. Call it before `open`. Returns a function that applies
   * it again to all instances, for when its result may have changed.
   */
  amend(amendment: Amendment): () => void {
    this.#amendments.push(amendment)
    return () => {
      for (const service of this.#record?.services.values() ?? [])
        if (amendment(service) !== service) this.#put(this.#amendedAsFits(service))
    }
  }

  /**
   * Amends an instance that the record has already, and counts its new size. An amendment that does not fit is left out, because
   * other nodes would refuse the whole record. The others still apply, since one may take the tag `primary` away.
   */
  #amendedAsFits(service: ServiceInstance): ServiceInstance {
    return this.#amendments.reduce((before, amendment) => {
      try {
        const next = amended(before, amendment)
        if (next !== before) this.#reserve(serviceKey(next.id), next, `service ${next.id}`)
        return next
      } catch (error) {
        if (!(error instanceof CatalogError)) throw error
        this.#log.warn({ service: service.name }, error.message)
        return before
      }
    }, service)
  }

  removeService(id: string): boolean {
    const record = this.#registered()
    if (!record.services.has(id)) return false
    const services = new Map(record.services)
    const checks = new Map(record.checks)
    services.delete(id)
    this.#release(serviceKey(id))
    for (const check of record.checks.values()) {
      if (check.serviceId !== id) continue
      checks.delete(check.id)
      this.#release(checkKey(check.id))
    }
    this.#commit({ ...record, services, checks }, true)
    return true
  }

  /**
   * Adds or replaces a check. Its output is cut to 4,096 characters, or fewer on a node with many checks, and dropped if there
   * is no room for it, since the status matters more.
   * @throws CatalogError `CAT_UNKNOWN_SERVICE`, `CAT_INVALID`, `CAT_TOO_LARGE`
   */
  putCheck(check: HealthCheck, { isNews = false } = {}): void {
    const record = this.#registered()
    const before = record.checks.get(check.id)
    const outputChars = outputCharsMax(record.checks.size + (before ? 0 : 1))
    const next = readCheck({ ...check, output: String(check.output).slice(0, outputChars) })
    if (next.serviceId !== '' && !record.services.has(next.serviceId)) {
      throw new CatalogError(
        'CAT_UNKNOWN_SERVICE',
        `check ${next.id} belongs to the service ${next.serviceId}, which is not registered`,
      )
    }
    const silent = withoutOutput(next)
    if (sameEntry(before, next)) return
    let checks = record.checks
    if (!this.#fits(checkKey(next.id), next)) checks = this.#shorten(checks, outputChars)
    const fitting = this.#fits(checkKey(next.id), next) ? next : silent
    if (checks === record.checks && sameEntry(before, fitting)) return
    try {
      this.#reserve(checkKey(next.id), fitting, `check ${next.id}`)
    } catch (error) {
      // Undo the shortening of the other outputs.
      if (checks !== record.checks)
        for (const other of record.checks.values()) this.#count(checkKey(other.id), other)
      throw error
    }
    const kept = before !== undefined && sameEntry(registrationOf(before), registrationOf(fitting))
    // The first output of a check is published at once, since it tells what the check has found.
    const isOutput =
      before !== undefined && before.output !== '' && sameEntry(withoutOutput(before), withoutOutput(fitting))
    this.#commit({ ...record, checks: new Map(checks).set(next.id, fitting) }, !kept, isOutput && !isNews)
  }

  removeCheck(id: string): boolean {
    const record = this.#registered()
    if (!record.checks.has(id)) return false
    const checks = new Map(record.checks)
    checks.delete(id)
    this.#release(checkKey(id))
    this.#commit({ ...record, checks }, true)
    return true
  }

  /** Replaces the facts about this node. Before `open`, it sets those of the first record. @throws CatalogError `CAT_INVALID` */
  setFacts(facts: NodeFacts): void {
    const next = Object.keys(facts).length === 0 ? {} : { facts: readFacts(facts) }
    if (sameEntry(this.#facts, next)) return
    this.#facts = next
    if (this.#record === null) return
    const { facts: _before, ...record } = this.#record
    this.#commit({ ...record, ...next }, false)
  }

  /** Raises the incarnation above this one. Needed when others hold a newer record of this node, because its file was lost. */
  raise(incarnation: number): void {
    const record = this.#registered()
    if (incarnation < record.version.incarnation) return
    const version = Object.freeze({ incarnation: incarnation + 1, sequence: 0 })
    this.#publish({ ...record, version })
  }

  /** Calls `listener` with each record to publish. Returns a function that stops it. */
  onChange(listener: (record: NodeRecord) => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Resolves when every registration so far is on disk. @throws CatalogError `CAT_FILE_FAILED` */
  async flush(): Promise<void> {
    await this.#file.flush()
  }

  /**
   * @param registered whether something changed that is kept on disk; results of checks are not
   * @param isOutput whether only the output of a check changed
   */
  #commit(record: NodeRecord, registered: boolean, isOutput = false): void {
    const { incarnation, sequence } = record.version
    const next = { ...record, version: Object.freeze({ incarnation, sequence: sequence + 1 }) }
    if (isOutput) {
      this.#record = Object.freeze(next)
      this.#complete = null
      this.#cancelLater ??= this.#after(this.#outputIntervalMs, () => this.#publish(this.#registered()))
    } else this.#publish(next)
    if (registered) this.#file.save(() => this.#registered())
  }

  #publish(record: NodeRecord): void {
    this.close()
    this.#record = Object.freeze(record)
    this.#complete = withRequirements(this.#record)
    this.#published = this.#complete
    this.#listeners.notify(this.record())
  }

  /** Cuts outputs that were stored when there were fewer checks. Returns the same map if there is nothing to cut. */
  #shorten(checks: ReadonlyMap<string, HealthCheck>, chars: number): ReadonlyMap<string, HealthCheck> {
    const long = [...checks.values()].filter((check) => check.output.length > chars)
    if (long.length === 0) return checks
    const out = new Map(checks)
    for (const check of long) {
      const shorter = Object.freeze({ ...check, output: check.output.slice(0, chars) })
      out.set(check.id, shorter)
      this.#count(checkKey(check.id), shorter)
    }
    return out
  }

  #fits(key: string, entry: Entry): boolean {
    return this.#totalWith(key, entry) <= LIMITS.recordBytes
  }

  #totalWith(key: string, entry: Entry): number {
    return this.#bytesTotal - (this.#bytes.get(key) ?? 0) + sizeOf(entry)
  }

  #reserve(key: string, entry: Entry, what: string): void {
    if (!this.#fits(key, entry)) throw doesNotFit(what, this.#totalWith(key, entry))
    this.#count(key, entry)
  }

  #count(key: string, entry: Entry): void {
    this.#release(key)
    const bytes = sizeOf(entry)
    this.#bytes.set(key, bytes)
    this.#bytesTotal += bytes
  }

  #release(key: string): void {
    this.#bytesTotal -= this.#bytes.get(key) ?? 0
    this.#bytes.delete(key)
  }
}

/** Bytes that an instance with its checks takes of `LIMITS.recordBytes`. @throws CatalogError `CAT_INVALID` */
export function instanceBytes(service: ServiceInstance, checks: readonly HealthCheck[]): number {
  return checks.reduce((sum, check) => sum + sizeOf(readCheck(check)), sizeOf(readService(service)))
}

/** The error for an entry with which the record would have `bytes`, which is too much. */
export function doesNotFit(what: string, bytes: number): CatalogError {
  return new CatalogError(
    'CAT_TOO_LARGE',
    `${what} does not fit: with it the services and checks of this node would have ${bytes} bytes as JSON, the limit is ${LIMITS.recordBytes}`,
  )
}

/** @throws CatalogError `CAT_INVALID` */
function amended(service: ServiceInstance, amendment: Amendment): ServiceInstance {
  const next = amendment(service)
  return next === service ? service : readService(next)
}

function outputCharsMax(checks: number): number {
  return Math.min(LIMITS.textChars, Math.max(OUTPUT_CHARS_MIN, Math.floor(OUTPUTS_CHARS_MAX / checks)))
}

/** The part of a check that is kept on disk. */
function registrationOf({ status: _status, output: _output, ...rest }: HealthCheck): unknown {
  return rest
}

function withoutOutput(check: HealthCheck): HealthCheck {
  return Object.freeze({ ...check, output: '' })
}

function afterTimer(delayMs: number, fire: () => void): () => void {
  const timer = setTimeout(fire, delayMs).unref()
  return () => clearTimeout(timer)
}

function serviceKey(id: string): string {
  return `s ${id}`
}

function checkKey(id: string): string {
  return `c ${id}`
}

/** An instance takes the room for the check of its requirements too, so no change of a fact can overfill the record. */
function sizeOf(entry: Entry | string): number {
  const reserved = typeof entry === 'object' && 'tags' in entry ? requirementBytes(entry) : 0
  return Buffer.byteLength(JSON.stringify(entry)) + 1 + reserved
}
