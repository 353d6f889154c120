import type { Logger } from 'pino'
import type { Catalog } from '../../../discovery/catalog/types.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import { backoffMs } from '../../../runtime/backoff.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { Loop } from '../../../runtime/loop.ts'
import { RoleError } from '../errors.ts'
import { APPLY } from './own-copies.ts'
import type { SetRecords } from './records.ts'
import { copyKey, jointWish, surveyAndPlan, TRAVEL_MS } from './survey.ts'
import type { ReplicationProblem, ReplicationStep } from './types.ts'

/** The pause between two rounds doubles from `firstMs` to `maxMs` while nothing changes. */
const PAUSE_MS = { firstMs: 250, maxMs: 30_000 }

/** What a replicator works with. */
export interface ReplicatorCollaborators {
  readonly catalog: Pick<Catalog, 'instances' | 'synced' | 'onChange'>
  readonly reports: Pick<NodeReports, 'ask'>
  readonly records: Pick<SetRecords, 'get' | 'isWhole' | 'refresh' | 'write'>
  /** The fencing token, if this node may act on the lease of the service now. */
  tokenOf(service: string): number | null
  /** Hears of each step that was tried. */
  onStep(result: 'done' | 'failed'): void
  readonly timers: Timers
  readonly log: Logger
}

/** Forms and extends the set of one service while this node holds its lease: it asks, plans, takes one step, and asks again. */
export class Replicator {
  /** The problems that the last plan found. */
  problems: readonly ReplicationProblem[] = []
  readonly #service: string
  readonly #with: ReplicatorCollaborators
  readonly #loop: Loop
  #pauses = 0
  #copies = ''
  #lastStep = ''

  constructor(service: string, collaborators: ReplicatorCollaborators) {
    const { catalog, timers, log } = collaborators
    this.#service = service
    this.#with = collaborators
    this.#loop = new Loop(
      { retryMs: () => this.#nextPauseMs() },
      {
        timers,
        watch: () => [catalog.onChange({ kind: 'service', name: service }, () => this.#noticeCopies())],
        step: (signal) => this.#round(signal),
        failed: (error) => log.warn({ service, err: error }, 'a step of replication failed; trying again'),
      },
    )
  }

  start(): void {
    this.#loop.start()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Starts the next round at once. */
  wake(): void {
    this.#pauses = 0
    this.#loop.wake()
  }

  /** Starts a round if the copies have changed. A change in the output of a check does not count. */
  #noticeCopies(): void {
    const instances = this.#with.catalog.instances(this.#service)
    const copies = JSON.stringify(
      instances.map(({ node, service, status }) => [node.alive, node.record.address, service, status]),
    )
    if (copies !== this.#copies) this.wake()
    this.#copies = copies
  }

  async #round(signal: AbortSignal): Promise<number> {
    const { catalog, records, tokenOf, onStep, log } = this.#with
    const service = this.#service
    const token = tokenOf(service)
    const wish = jointWish(catalog.instances(service))
    if (token === null || wish === null) return this.#nextPauseMs()
    await records.refresh(signal)
    const record = records.get(service) ?? null
    const { steps, waiting, problems } = await surveyAndPlan({ service, wish, record }, this.#with, signal)
    this.problems = problems
    const isDryRun = wish.isDryRun || jointWish(catalog.instances(service))?.isDryRun !== false
    if (isDryRun || signal.aborted || tokenOf(service) !== token) return this.#nextPauseMs()
    if (record !== null && !records.isWhole(service)) await records.write(service, record, token, signal)
    // A copy on which a step keeps failing must not hold up the others.
    const isSound = (step: ReplicationStep<unknown>): boolean =>
      !problems.some(({ copy }) => 'copy' in step && copy === step.copy)
    const step = (record?.stage === 'formed' ? steps.find(isSound) : undefined) ?? steps[0]
    if (step === undefined || waiting !== null) return this.#nextPauseMs()
    await this.#take(step, token, signal).catch((error: unknown) => {
      onStep('failed')
      throw error
    })
    onStep('done')
    log.info({ service, step: step.words }, 'took a step of replication')
    // A step that does not last must not be repeated at full speed.
    const isRepeated = step.words === this.#lastStep
    this.#lastStep = step.words
    if (isRepeated) return this.#nextPauseMs()
    this.#pauses = 0
    return 0
  }

  async #take(step: ReplicationStep<unknown>, fencingToken: number, signal: AbortSignal): Promise<void> {
    const { catalog, records, reports } = this.#with
    if ('record' in step) return records.write(this.#service, step.record, fencingToken, signal)
    const copy = catalog
      .instances(this.#service)
      .find(({ node, service }) => copyKey(node.record.name, service.id) === step.copy)
    if (copy === undefined) throw new RoleError('ROL_REFUSED', `"${step.copy}" is gone`)
    const question = { id: copy.service.id, fencingToken, order: step.order }
    const call = { timeoutMs: APPLY.ms + TRAVEL_MS, signal }
    const refusal = await reports.ask(copy.node.record.id, APPLY.name, question, call)
    if (refusal !== null)
      throw new RoleError('ROL_FAILED', JSON.stringify(`${step.words}: ${fieldsOf(refusal).why}`))
  }

  #nextPauseMs(): number {
    return backoffMs(PAUSE_MS, this.#pauses++)
  }
}
