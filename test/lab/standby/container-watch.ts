import { readdirSync, readFileSync } from 'node:fs'
import type { Host } from '../../real/hosts/host.ts'
import { nowMs } from '../machines/visitor.ts'

const LOOK_MS = 100

/** Observes on which hosts the containers of a project have processes. It reads the kernel's control groups, and asks no agent. */
export class ContainerWatch {
  /** Each change of these hosts, oldest first. */
  readonly changes: { readonly atMs: number; readonly hosts: readonly Host[] }[] = []
  readonly #project: string
  /** The Compose project of each control group that has been seen. */
  readonly #projects = new Map<string, string>()
  readonly #timer: NodeJS.Timeout

  constructor(all: readonly Host[], project: string) {
    this.#project = project
    this.#timer = setInterval(() => {
      const hosts = all.filter((host) => this.#runsOn(host))
      if (namesOf(hosts) !== namesOf(this.hosts)) this.changes.push({ atMs: nowMs(), hosts })
    }, LOOK_MS).unref()
  }

  get hosts(): readonly Host[] {
    return this.changes.at(-1)?.hosts ?? []
  }

  /** Tells whether the project has started on some host between these times. */
  hasStarted(fromMs: number, toMs: number): boolean {
    return this.changes.some(({ atMs, hosts }) => hosts.length > 0 && fromMs < atMs && atMs < toMs)
  }

  /** Returns the times of the power cuts after which the project went on on the same host. */
  crashes(): number[] {
    const starts = this.changes.flatMap(({ atMs, hosts }) => hosts.map((host) => ({ atMs, host })))
    return starts.flatMap(({ atMs, host }, index) => {
      const next = starts[index + 1]
      if (next?.host !== host) return []
      return host.powerCuts.map(fromWallClock).filter((cutMs) => atMs < cutMs && cutMs < next.atMs)
    })
  }

  /** @throws Error if the project has ever run on two hosts at once, or is not seen now */
  requireOneWriter(): void {
    const twice = this.changes.find(({ hosts }) => hosts.length > 1)
    if (twice) throw new Error(`two writers: ${this.#project} ran on ${namesOf(twice.hosts)} at once`)
    if (this.hosts.length === 0) throw new Error(`no container of ${this.#project} is seen`)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #runsOn(host: Host): boolean {
    return unlessGone(() => {
      host.enter()
      const root = `/proc/${host.pid}/root`
      const slice = `${root}/sys/fs/cgroup/system.slice`
      return groupsIn(slice).some((group) =>
        unlessGone(
          () =>
            this.#projectOf(root, group) === this.#project &&
            readFileSync(`${group}/cgroup.events`, 'utf8').includes('populated 1'),
        ),
      )
    })
  }

  #projectOf(root: string, group: string): string | undefined {
    const id = /\/docker-(\w+)\.scope$/.exec(group)?.[1]
    if (id !== undefined && !this.#projects.has(group)) {
      const { Config } = JSON.parse(
        readFileSync(`${root}/var/lib/docker/containers/${id}/config.v2.json`, 'utf8'),
      )
      this.#projects.set(group, Config.Labels?.['com.docker.compose.project'] ?? '')
    }
    return this.#projects.get(group)
  }
}

/** Converts milliseconds since 1970 to the time of {@link nowMs}. */
export function fromWallClock(wallMs: number): number {
  return wallMs - Date.now() + nowMs()
}

function groupsIn(slice: string): string[] {
  return readdirSync(slice).flatMap((name) =>
    name.endsWith('.slice') ? groupsIn(`${slice}/${name}`) : `${slice}/${name}`,
  )
}

/** A host or a container may end while its files are read. */
function unlessGone(read: () => boolean): boolean {
  try {
    return read()
  } catch {
    return false
  }
}

function namesOf(hosts: readonly Host[]): string {
  return hosts.map(({ name }) => name).join(' and ')
}
