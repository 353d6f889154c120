/* Waits until the projects of one sequence are at rest, judges what is there, and has their services write the next markers. */

import { open } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProjectDetail } from '../../agent/features/projects/contract/answers.ts'
import type { Cluster } from './cluster.ts'
import { type Mount, nameOf } from './compose.ts'
import { Ledger } from './ledger.ts'
import { createWithMetadata, lacksMetadata } from './metadata.ts'
import { type Contents, isUser, type Model, mountsOf, type Project, type Store } from './model.ts'
import {
  api,
  type Container,
  containersOn,
  hasFile,
  list,
  markerFile,
  markersUnder,
  mountedIn,
  sightingsOf,
  startLines,
} from './observe.ts'
import { fits, judge, type Observation, type Rule, runs, type Sighting, type Violation } from './oracle.ts'
import type { Host } from './rigs/rig.ts'
import { postMarker, routedStores } from './route.ts'

/** How long a project may stay down or busy. Patience on a busy machine, not a bound on the product. */
const REST_MS_MAX = 80_000
/** How long a wrong state of the data may last, for example until a former host has heard of a move. */
const WRONG_MS_MAX = 15_000
const PAUSE_MS = 700

export interface Look extends Observation {
  readonly running: readonly Container[]
  readonly mounted: readonly (Sighting & { readonly dir: string })[]
}

export class Watch {
  /** The stores that a dump has saved. It uses the tar of BusyBox, which drops ACLs and attributes. */
  readonly everDumped = new Set<string>()
  readonly ledger = new Ledger()
  readonly #cluster: Cluster
  readonly #model: Model
  readonly #prefix: string
  /** How many lines of starts have been taken, by project and host. */
  readonly #taken = new Map<string, number>()
  /** The file names of the markers that were written with an ACL and an attribute. */
  readonly #withMetadata = new Set<string>()
  readonly #reported = new Set<string>()

  constructor(cluster: Cluster, model: Model, prefix: string) {
    this.#cluster = cluster
    this.#model = model
    this.#prefix = prefix
  }

  /** What the product says about a project; null if it has none of that name. */
  async detail({ name, desk }: Project): Promise<ProjectDetail | null> {
    const { living } = this.#cluster
    for (let tries = 1; ; tries++) {
      try {
        return await api<ProjectDetail>(
          living.find((host) => host.name === desk) ?? living[0],
          `projects/${name}`,
        )
      } catch (error) {
        if (/no project/.test(String(error))) return null
        if (tries === 60) throw error
        await sleep(PAUSE_MS)
      }
    }
  }

  /** Waits until no rollout, move or backup of the project is under way, or the time is up. */
  async atRest(project: Project): Promise<ProjectDetail | null> {
    for (const endMs = Date.now() + REST_MS_MAX; ; await sleep(PAUSE_MS)) {
      const detail = await this.detail(project)
      if (detail === null || !isBusy(detail) || Date.now() > endMs) return detail
    }
  }

  /** The running containers of all projects, and what they see. */
  async services(): Promise<Pick<Look, 'running' | 'mounted'>> {
    const names = [...this.#model.projects.values()].map(({ name }) => name)
    const running = (await Promise.all(this.#cluster.living.map((host) => containersOn(host, names)))).flat()
    return { running, mounted: running.flatMap(mountedIn) }
  }

  /** What services have found at their starts since the last call. */
  takeStarts(): Sighting[] {
    return [...this.#model.projects.values()].flatMap((project) =>
      this.#cluster.living.flatMap((host) => {
        const [key, lines] = [`${project.name} ${host.name}`, startLines(host, project)]
        const fresh = lines.slice(this.#taken.get(key) ?? 0)
        this.#taken.set(key, lines.length)
        return [...new Set(fresh)].flatMap((line) => sightingsOf(line, project.name, host.name))
      }),
    )
  }

  /** Looks until the rules hold or the time is up. Returns the last look with its violations. */
  async settle(before: Contents, rules: readonly Rule[]): Promise<{ look: Look; violations: Violation[] }> {
    const startMs = Date.now()
    const starts: Sighting[] = []
    let overdue: Violation[] = []
    for (; ; await sleep(PAUSE_MS)) {
      const services = await this.services()
      starts.push(...this.takeStarts())
      const named = await this.#named()
      const look = {
        ...services,
        starts,
        named,
        vanished: this.#vanished([...services.mounted, ...named]),
      }
      const violations = [...judge(this.#model, look, before), ...this.#stripped(look)].filter(
        ({ rule, lasting }) => rules.includes(rule) && !this.#reported.has(lasting ?? ''),
      )
      const mayPass =
        violations.some(({ kind }) => kind === 'twice') ||
        (violations.some(({ kind }) => kind === 'down') && (await this.#isStarting(look)))
      const patienceMs = mayPass ? REST_MS_MAX : WRONG_MS_MAX
      if (violations.length > 0 && Date.now() - startMs <= patienceMs) continue
      // Stale names have broken the rule by now. Looking on tells a slow host from one that never sets them aside.
      if (violations.some(({ kind }) => kind === 'stale') && Date.now() - startMs <= REST_MS_MAX) {
        overdue = violations
        continue
      }
      const ended = `, which has ended after ${Math.round((Date.now() - startMs) / 1000)} s`
      if (violations.length === 0)
        violations.push(...overdue.map((each) => ({ ...each, text: each.text + ended })))
      for (const { lasting } of violations) if (lasting !== undefined) this.#reported.add(lasting)
      return { look, violations }
    }
  }

  /** Tells the model what was seen. Also what is wrong counts from now on, so that one fault is reported once. */
  adopt({ mounted, running, vanished }: Look): void {
    const model = this.#model
    for (const id of vanished) Object.assign(model.store(id), { mayBeGone: true, possible: null })
    for (const project of model.projects.values()) {
      project.mustRun = project.deployed !== null && !project.isStopping && runs(project, running)
      for (const { store, isDisposable } of project.deployed?.mounts ?? [])
        if (isDisposable) model.store(store).possible = null
    }
    const taken = new Map<string, string>()
    for (const { store: id, project, host, markers } of mounted) {
      const store = model.store(id)
      if (store.separated.has(project)) continue
      const isOwn = isUser(store, project) || (markers !== '' && fits(store.possible, markers))
      if (isOwn && (taken.get(id) ?? markers) === markers) {
        model.saw(store, project, host, markers, Date.now())
        taken.set(id, markers)
      } else store.users = store.users.filter((user) => user !== project)
    }
  }

  /** Enters a marker of a mount into the ledger. */
  enter(file: string, { store, source }: Mount, wasLive: boolean): void {
    this.ledger.add(file, {
      store,
      wasLive,
      isInFolder: source.kind !== 'volume' && source.kind !== 'anonymous',
    })
  }

  /** Enters the markers that the services of deployed projects see. What is disposable now, or may be gone by the user's hand, leaves the ledger. */
  enterSeen({ mounted }: Look): void {
    for (const { project, store, dir } of mounted) {
      const mount = this.#keptMount(store, project)
      for (const file of mount === undefined ? [] : list(dir))
        if (file.startsWith(`${this.#prefix}.`)) this.enter(file, mount as Mount, true)
    }
    const disposable = [...this.#model.projects.values()]
      .flatMap(mountsOf)
      .filter(({ isDisposable }) => isDisposable)
    this.ledger.forget(({ store }) => disposable.some((mount) => mount.store === store))
    this.ledger.allowLoss(
      ({ store, finds }) =>
        this.#model.store(store).mayBeGone && !finds.some(({ place }) => place.state === 'trash'),
    )
  }

  /** Writes one marker into each store that these projects may write to, through the mounts of their containers or their routes. */
  async write({ mounted }: Look, projects: readonly Project[]): Promise<void> {
    const written = new Set<string>()
    for (const project of projects) {
      const { living } = this.#cluster
      for (const { store, dir } of await routedStores(this, this.#model, project, mounted)) {
        written.add(store.id)
        await this.writeByRoute(project, store, dir, living[store.history.length % living.length])
      }
    }
    await this.writeThroughMounts(
      mounted.filter(({ store }) => !written.has(store)),
      projects,
    )
  }

  /** Writes one marker into each store of these mounts that the projects may write to. It asks no agent. */
  async writeThroughMounts(mounted: Look['mounted'], projects: readonly Project[]): Promise<void> {
    const written = new Set<string>()
    for (const { store: id, project: name, dir } of mounted) {
      const project = projects.find((each) => each.name === name)
      const mount = project && mountsOf(project).find(({ store }) => store === id)
      const store = this.#model.store(id)
      if (mount === undefined || mount.isReadOnly || written.has(id) || !store.users.includes(name)) continue
      written.add(id)
      await this.writeMarker(store, dir)
    }
  }

  /**
   * Asks for the next marker through the Traefik of a host, and returns whether that was acknowledged. If not, it writes the marker
   * through the mount, so that the model knows what the holder has.
   */
  async writeByRoute(project: Project, store: Store, dir: string, entrance: Host): Promise<boolean> {
    const number = this.#model.nextMarker()
    const file = markerFile(this.#prefix, number)
    if (await postMarker(entrance, project, store, file)) {
      this.#model.write(store, Date.now(), number)
      this.#model.confirm(store, project)
      return true
    }
    await this.writeMarker(store, dir, number)
    // A snapshot may have the file as the request has created it.
    this.#withMetadata.delete(file)
    return false
  }

  /** Writes the next marker as a database would, with fsync. If that fails, as on a full disk, it may be there or not. */
  async writeMarker(store: Store, dir: string, number = this.#model.nextMarker()): Promise<void> {
    const before = store.possible
    const file = markerFile(this.#prefix, this.#model.write(store, Date.now(), number))
    try {
      await createWithMetadata(dir, file)
      this.#withMetadata.add(file)
      for (const path of [`${dir}/${file}`, dir]) {
        await using handle = await open(path)
        await handle.sync()
      }
      const mount = this.#keptMount(store.id, ...store.users)
      if (mount !== undefined) this.enter(file, mount, true)
    } catch (error) {
      // No marker could be written on such a disk, and every sequence would pass.
      if (/does not store|ENOTSUP/.test(String(error)) && !this.#cluster.hasFullDisk) throw error
      this.#model.allow(store, before)
    }
  }

  /** The mount by which one of these projects has given a store into the product's care. */
  #keptMount(store: string, ...names: readonly string[]): Mount | undefined {
    return [...this.#model.projects.values()]
      .flatMap(({ name, deployed }) => (names.includes(name) ? (deployed?.mounts ?? []) : []))
      .find((mount) => mount.store === store && !mount.isDisposable && mount.source.kind !== 'above')
  }

  /** Reports the stores in which a marker has lost its ACL or its attribute. */
  #stripped({ mounted }: Look): Violation[] {
    const violations: Violation[] = []
    for (const { store, host, dir, markers } of mounted) {
      if (this.everDumped.has(store)) continue
      const files = markers.split(' ').map((number) => markerFile(this.#prefix, Number(number)))
      const file = files.find((each) => this.#withMetadata.has(each) && lacksMetadata(dir, each))
      const text = `the marker ${file} of ${store} on ${host} has lost its ACL or its attribute`
      if (file !== undefined)
        violations.push({ rule: '1', kind: 'stripped', text, lasting: `stripped ${store}` })
    }
    return violations
  }

  /** Whether the product still means to run a project that is down. */
  async #isStarting({ running }: Look): Promise<boolean> {
    const down = [...this.#model.projects.values()].filter((each) => each.mustRun && !runs(each, running))
    const details = await Promise.all(down.map((project) => this.detail(project)))
    return details.some((detail) => detail?.summary.wanted === 'running')
  }

  async #named(): Promise<Sighting[]> {
    const asked = [...this.#model.projects.values()].flatMap((project) =>
      (project.deployed?.mounts ?? []).flatMap((mount) => {
        const name = nameOf(project, mount)
        // Only the host with the Compose file has a folder beside it.
        const hosts = this.#cluster.living.filter(
          (host) => mount.source.kind !== 'folder' || host.name === project.desk,
        )
        if (name === null) return []
        // Only a volume that the project has borrowed can belong to another one.
        const isTaken = (host: Host): boolean =>
          mount.source.kind === 'volume' &&
          mount.source.isExternal === true &&
          project.takenNames.has(`${host.name} ${mount.source.name}`)
        return hosts
          .filter((host) => !isTaken(host))
          .map(async (host) => ({
            project: project.name,
            host: host.name,
            store: mount.store,
            markers: await markersUnder(host, name),
          }))
      }),
    )
    return Promise.all(asked)
  }

  /** Searches the disks for the stores that nobody sees. A pool of a removed project need not be mounted, so it cannot be searched. */
  #vanished(seen: readonly Sighting[]): string[] {
    const { living, hosts } = this.#cluster
    const hidden = [...this.#model.projects.values()].filter(
      ({ hadPool, deployed }) => hadPool && deployed === null,
    )
    const vanished: string[] = []
    for (const { id, possible, mayBeGone, users } of living.length < hosts.length
      ? []
      : this.#model.stores.values()) {
      const newest = possible?.length === 1 ? possible[0]?.split(' ').at(-1) : undefined
      if (!newest || mayBeGone || hidden.some(({ name }) => users.includes(name))) continue
      if (seen.some(({ store, markers }) => store === id && fits(possible, markers))) continue
      const file = markerFile(this.#prefix, Number(newest))
      if (!living.some((host) => hasFile(host, file))) vanished.push(id)
    }
    return vanished
  }
}

function isBusy(detail: ProjectDetail): boolean {
  return (detail.groups ?? [detail]).some(
    ({ summary, rollout, move, backups }) =>
      rollout !== null || move !== null || Boolean(backups?.running) || summary.wanted.startsWith('removed'),
  )
}
