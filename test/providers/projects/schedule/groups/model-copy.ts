import {
  awaitedEarlyJob,
  awaitedSnapshot,
  earlyJobsOf,
  isTrackedJob,
} from '../../../../../providers/projects/model/job-rule.ts'
import type { Assignment, Project } from '../../../../../providers/projects/model/project.ts'
import { versionOf } from '../../../../../providers/projects/model/record.ts'
import type { CopyReport } from '../../../../../providers/projects/model/report.ts'
import type { DataItem, ServiceShape, Version } from '../../../../../providers/projects/model/version.ts'
import { unmetDependencies } from '../../../../../providers/projects/schedule/dependencies.ts'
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
  #reported: Record<string, 'ready'> = {}
  #prepared: readonly number[] = []
  #places: CopyReport['places'] = {}
  #sinceMs = 0
  #hasOpenedData = false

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
      ...(this.#hasOpenedData && { hasOpenedData: true }),
      probation: this.watch.report,
      ...(state === 'working' && { progress: this.#reported }),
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
    this.#hasOpenedData = Boolean(beside)
    const services = version?.shape.services ?? []
    const pending = services.filter(({ name }) => !(name in this.#progress))
    if (version !== undefined && pending.length > 0) {
      for (const service of pending.filter((each) => this.#mayStart(each, version)))
        this.#start(service, version)
      return
    }
    if (
      beside &&
      beside.version === record.rollout?.to &&
      !this.#startBeside(versionOf(record, beside.version))
    )
      return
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
    this.#reported = {}
    this.#hasOpenedData = false
    this.#sinceMs = this.#model.nowMs
  }

  #mayStart({ name }: ServiceShape, { number, shape }: Version): boolean {
    const { record } = this
    const isPending = (on: string): boolean =>
      shape.services.some((each) => each.name === on) && !(on in this.#progress)
    if (shape.split?.dependencies.some(({ service, on }) => service === name && isPending(on))) return false
    // The shape of a whole project does not list its dependencies.
    if (name === 'web' && isPending('migrate')) return false
    const isPatient = !this.running.has(name) && this.#model.nowMs - this.#sinceMs < record.healthyWithinMs
    if (record.rollout?.to !== number && !isPatient) return true
    return (
      this.#model.isUp(this.node) &&
      !unmetDependencies(record, number, this.#model.cluster).some(({ service }) => service === name)
    )
  }

  /** Takes one step towards a new version beside the old one, and tells whether that runs. */
  #startBeside(version: Version): boolean {
    const { services } = version.shape
    const job = services.find(
      ({ name }) => earlyJobsOf(this.record).includes(name) && !(name in this.#reported),
    )
    const next = job ?? services.find(({ isRouted }) => isRouted)
    if (next === undefined) return true
    if (awaitedEarlyJob(this.record, next.name, this.#model.groups) !== undefined) return false
    if (awaitedSnapshot(this.record, this.#model.groups, this.#model.cluster.reportsOf)) return false
    if (job === undefined) this.#model.invariants.servesRequests(version)
    else if (this.#completes(job, version)) this.#reported = { ...this.#reported, [job.name]: 'ready' }
    return job === undefined
  }

  /** Runs a job if this host has to, and tells whether the services that wait for it may start. */
  #completes(job: ServiceShape, version: Version): boolean {
    const { rollout } = this.record
    const key = `${job.name} ${version.number}`
    if (this.#jobsDone.has(key)) return true
    if (isTrackedJob(version.shape, job)) {
      if (rollout?.to !== version.number || rollout.jobs?.completed.includes(job.name)) return true
      if (rollout.jobs?.node !== this.node) return false
    }
    if (job.image.endsWith('unhealthy')) {
      this.state = 'failed'
      return false
    }
    this.#jobsDone.add(key)
    this.#model.invariants.starts(this, job.name, version)
    return true
  }

  #start(service: ServiceShape, version: Version): void {
    const { name, image, isJob, isRouted } = service
    const { invariants } = this.#model
    if (isJob && !this.#completes(service, version)) return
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
    const isSuperseded = this.record.rollout?.to !== version.number && earlyJobsOf(this.record).includes(name)
    if (!isSuperseded) this.#reported = { ...this.#reported, [name]: 'ready' }
    if (isJob) return
    if (isRouted) invariants.servesRequests(version)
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
