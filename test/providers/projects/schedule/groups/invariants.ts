import assert from 'node:assert/strict'
import type { Home, Project } from '../../../../../providers/projects/model/project.ts'
import { isRemoved, versionOf } from '../../../../../providers/projects/model/record.ts'
import type { Version } from '../../../../../providers/projects/model/version.ts'
import type { GroupsModel } from './model.ts'
import type { ModelCopy } from './model-copy.ts'

interface ModelVolume {
  readonly group: string
  readonly key: string
  node: string
  /** The number of the copy that has used it. */
  number: number | undefined
  /** A version that has become current has used it. */
  isPrecious: boolean
}

const SINGLE_SERVICES = ['db', 'cron', 'store']
const DATA_PER_COPY = 'volume:queue'

/** What must hold for the project of `simulation.ts` at all times. Its methods throw if that breaks. */
export class GroupInvariants {
  volumes: ModelVolume[] = []
  /** Each completed run of the migration, as `VERSION NODE`. */
  readonly migrations: string[] = []
  /** The versions whose web server has started. */
  readonly served = new Set<number>()
  readonly #model: GroupsModel
  /** The host that has last started each service of each version. */
  readonly #started = new Map<string, string>()
  /** The versions whose job has lost its host, and so may run again. */
  readonly #interrupted = new Set<number>()

  constructor(model: GroupsModel) {
    this.#model = model
  }

  /** Returns what a survey finds of these data under the name of a record. */
  homesOf(group: string, keys: readonly string[]): readonly Home[] {
    const found = this.volumes.filter((each) => each.group === group && keys.includes(each.key))
    return [...Map.groupBy(found, ({ node }) => node)].map(([node, own]) => ({
      node,
      places: Object.fromEntries(own.map(({ key }) => [key, { volume: key }])),
    }))
  }

  opens({ record: { name: group, copyNumbers }, node }: ModelCopy, key: string): void {
    const number = key === DATA_PER_COPY ? copyNumbers?.[node] : undefined
    const same = this.volumes.filter((each) => each.key === key)
    const own = same.find((each) => each.group === group && each.node === node)
    const other = same.find(
      (each) => each !== own && each.isPrecious && (key !== DATA_PER_COPY || each.group !== group),
    )
    assert(!other, `${group} on ${node} begins without ${key} of ${other?.group} on ${other?.node}`)
    assert(
      !own?.isPrecious || own.number === number,
      `the data of copy ${own?.number} on ${node} get the number ${number}`,
    )
    if (own === undefined) this.volumes.push({ group, key, node, number, isPrecious: false })
    else own.number = number
  }

  deleteData({ record, node }: ModelCopy): void {
    this.volumes = this.volumes.filter((each) => each.group !== record.name || each.node !== node)
  }

  starts(copy: ModelCopy, name: string, { number, shape }: Version): void {
    const rival = this.#model.copies.find((each) => each !== copy && each.running.has(name))
    assert(
      !(rival && SINGLE_SERVICES.includes(name)),
      `${name} runs in ${rival?.record.name} on ${rival?.node}, and in ${copy.record.name} on ${copy.node}`,
    )
    // A job before a canary uses the services of the old version.
    const isEarly = copy.assignment?.beside?.version === number
    for (const { service, on } of isEarly ? [] : (shape.split?.dependencies ?? []))
      assert(
        service !== name || this.#started.has(`${on} ${number}`),
        `${name} of version ${number} starts before ${on}`,
      )
    if (name === 'migrate') this.migrations.push(`${number} ${copy.node}`)
    const isRepeated =
      name === 'migrate' && !this.#model.oldVersions.has(number) && this.#started.has(`${name} ${number}`)
    assert(!isRepeated || this.#interrupted.has(number), `the job of version ${number} runs twice`)
    this.#started.set(`${name} ${number}`, copy.node)
  }

  servesRequests({ number, shape }: Version): void {
    const names =
      shape.split?.groups.flatMap(({ services }) => services) ?? shape.services.map(({ name }) => name)
    const mustWait = names.includes('migrate') && !this.#model.oldVersions.has(number)
    assert(
      !mustWait || this.#started.has(`migrate ${number}`),
      `web of version ${number} starts before its migration`,
    )
    this.served.add(number)
  }

  /** Call it after each transaction, with the records from before. */
  changed(before: readonly Project[]): void {
    const { groups } = this.#model
    if (groups.length === 0) this.#started.clear()
    for (const record of groups)
      this.#follow(
        before.find(({ name }) => name === record.name),
        record,
      )
    const living = groups.filter((each) => !isRemoved(each))
    const stages = new Set(living.map(({ rollout }) => `${rollout?.to} ${rollout?.step} ${rollout?.phase}`))
    assert(stages.size <= 1, `the groups are in different steps: ${[...stages]}`)
    const [main] = living
    for (const { name } of (main && versionOf(main, main.current)?.shape.split?.groups) ?? [])
      assert(
        living.some((each) => each.name === name && each.current === main.current),
        `${name} lacks version ${main.current}`,
      )
  }

  #follow(old: Project | undefined, { name, homes, current, assignments, wanted }: Project): void {
    const at = (node: string) => this.volumes.filter((each) => each.group === name && each.node === node)
    const { move, rollout } = old ?? {}
    if (move?.step === 'copying' && !homes.some(({ node }) => node === move.from)) {
      const stale = at(move.to)
      this.volumes = this.volumes.filter((each) => !stale.includes(each))
      for (const volume of at(move.from)) volume.node = move.to
    }
    if (current !== null && current !== old?.current)
      for (const { node, places } of homes)
        for (const volume of at(node)) volume.isPrecious ||= volume.key in places
    if (wanted === 'removed-with-data') for (const volume of this.volumes) volume.isPrecious = false
    const { node: host, completed = [] } = rollout?.jobs ?? {}
    const goesOn = assignments.some(
      ({ node, version, beside }) =>
        node === host && [version, beside?.version].includes(rollout?.to) && this.#model.isUp(node),
    )
    if (host && !goesOn && completed.length === 0) this.#interrupted.add(rollout.to)
  }
}
