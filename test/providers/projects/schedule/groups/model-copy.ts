import type { Assignment, Project } from '../../../../../providers/projects/project.ts'
import { versionOf } from '../../../../../providers/projects/record.ts'
import type { CopyReport } from '../../../../../providers/projects/report.ts'
import { unmetDependencies } from '../../../../../providers/projects/schedule/dependencies.ts'
import type { DataItem, ServiceShape, Version } from '../../../../../providers/projects/version.ts'
import { crashed, watchOver } from '../model-probation.ts'
import type { GroupsModel } from './model.ts'

/**
 * The runner of one record on one host, service by service. It follows `runner/update`. The tag of an image says how it behaves:
 * `unpullable` cannot be prepared, and `unhealthy` fails. The image `store` has a VOLUME.
 */
export class ModelCopy {
  readonly node: string
  /** The last record that it has heard of. */
  record: Project
  readonly running = new Set<string>()
  version: number | null = null
  state: CopyReport['state'] = 'working'
  readonly watch = watchOver(
    () => this.record,
    () => this.assignment,
  )
  readonly #model: GroupsModel
  readonly #jobsDone = new Set<string>()
  #progress: Record<string, 'ready'> = {}
  #prepared: readonly number[] = []
  #places: CopyReport['places'] = {}
  #sinceMs = 0

  constructor(record: Project, node: string, model: GroupsModel) {
    this.record = record
    this.node = node
    this.#model = model
  }

  get assignment(): Assignment | undefined {
    return this.record.assignments.find(({ node }) => node === this.node)
  }

  /** Whether it asks for the lease. */
  get claims(): boolean {
    return this.assignment?.isGuarded === true && this.assignment.version !== null
  }

  get report(): CopyReport {
    const { record, node, state } = this
    return {
      ...{ project: record.name, node, state, text: state, running: this.version, downMs: null },
      generation: this.assignment?.generation ?? 0,
      prepared: this.#prepared,
      data: itemsOf(versionOf(record, this.#prepared.at(-1) ?? null)),
      places: this.#places,
      probation: this.watch.report,
      ...(state === 'working' && { progress: this.#progress }),
    }
  }

  hear(record: Project): void {
    const before = this.assignment?.generation
    this.record = record
    if (this.assignment?.generation !== before) this.#again()
  }

  /** Its containers end, by a power cut or by the guard. */
  kill(): void {
    this.watch.end()
    this.running.clear()
    this.#again()
  }

  /** Its service `web`, if it has that, exits with an error and is restarted at once. */
  crash(): void {
    if (this.running.has('web')) this.watch.exited(crashed(this.version))
  }

  /** Takes one step of its task. */
  work(): void {
    const { record, assignment } = this
    const { prepare = [], beside } = assignment ?? {}
    const has = (number: number | undefined, tag: string): boolean =>
      Object.keys(versionOf(record, number ?? null)?.images ?? {}).some((image) => image.endsWith(tag))
    const version = versionOf(record, assignment?.version ?? null)
    this.#prepared = prepare.filter((number) => !has(number, 'unpullable'))
    if (this.claims && this.#model.leases.get(record.name) !== this) return
    const services = version?.shape.services ?? []
    const pending = services.filter(({ name }) => !(name in this.#progress))
    if (version !== undefined && pending.length > 0) {
      for (const service of pending.filter((each) => this.#mayStart(each, version)))
        this.#start(service, version)
      return
    }
    for (const name of this.running)
      if (!services.some((each) => each.name === name)) this.running.delete(name)
    if (version === undefined) this.#places = {}
    if (record.wanted === 'removed-with-data') this.#model.invariants.deleteData(this)
    this.version = version?.number ?? null
    this.state =
      this.#prepared.length < prepare.length || has(beside?.version, 'unhealthy') ? 'failed' : 'ready'
    if (this.state === 'ready') this.watch.taskCompleted()
  }

  #again(): void {
    this.state = 'working'
    this.#progress = {}
    this.#sinceMs = this.#model.nowMs
  }

  #mayStart({ name }: ServiceShape, { number, shape }: Version): boolean {
    const { record } = this
    const isPending = (on: string): boolean =>
      shape.services.some((each) => each.name === on) && !(on in this.#progress)
    if (shape.split?.dependencies.some(({ service, on }) => service === name && isPending(on))) return false
    const isPatient = !this.running.has(name) && this.#model.nowMs - this.#sinceMs < record.healthyWithinMs
    if (record.rollout?.to !== number && !isPatient) return true
    return (
      this.#model.isUp(this.node) &&
      !unmetDependencies(record, number, this.#model.cluster).some(({ service }) => service === name)
    )
  }

  #start({ name, image, isJob }: ServiceShape, version: Version): void {
    const { rollout } = this.record
    const { invariants } = this.#model
    const job = `${name} ${version.number}`
    const isDue = rollout?.to === version.number && !rollout.jobs?.completed.includes(name)
    if (isJob && version.shape.split && isDue && !this.#jobsDone.has(job)) {
      if (rollout.jobs?.node !== this.node) return
      this.#jobsDone.add(job)
      invariants.starts(this, name, version)
    }
    for (const { key, scope, services } of itemsOf(version))
      if (scope === 'local' && services.includes(name)) {
        invariants.opens(this, key)
        this.#places = { ...this.#places, [key]: { volume: key } }
      }
    if (image.endsWith('unhealthy')) {
      this.state = 'failed'
      return
    }
    this.#progress = { ...this.#progress, [name]: 'ready' }
    if (isJob) return
    this.running.add(name)
    invariants.starts(this, name, version)
  }
}

/** Returns the data of a version, with the VOLUMEs of its images. */
export function itemsOf(version: Pick<Version, 'shape'> | undefined): readonly DataItem[] {
  const { data = [], services = [] } = version?.shape ?? {}
  const ofImages = services.filter(({ image }) => image === 'store')
  return [
    ...data,
    ...ofImages.map(
      ({ name }): DataItem => ({ key: `anonymous:${name}:/files`, scope: 'local', services: [name] }),
    ),
  ]
}
