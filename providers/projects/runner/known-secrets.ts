import type { Recipient } from '../../docker/engine/container.ts'
import { LABELS } from '../project.ts'
import type { VersionPlan } from './plan/plan.ts'

interface Known {
  readonly values: ReadonlySet<string>
  /** Null until Compose has read the version, and all its values are known. */
  readonly plan: VersionPlan | null
}

/** The secrets of a container for which this host has no copy of a project: none, or unknown ones if a project has created it. */
export function withoutCopy({ labels }: Recipient): readonly string[] | null {
  return LABELS.inputs in labels ? null : []
}

/** The values that must be hidden of the versions of one project that this run of the agent has read. They are only in memory. */
export class KnownSecrets {
  readonly #folder: string
  readonly #versions = new Map<string, Known>()
  #all: readonly string[] | null = null

  /** @param folder holds the files of the project's secrets on this host */
  constructor(folder: string) {
    this.#folder = folder
  }

  /** Those of all versions. It is the same list until they change, so that masks can share their work. */
  get all(): readonly string[] {
    this.#all ??= [...new Set(this.#versions.values().flatMap(({ values }) => values))]
    return this.#all
  }

  /** Adds values of the version with this id. @param plan says that no more follow */
  add(id: string, values: readonly string[], plan: VersionPlan | null = null): void {
    this.#versions.set(id, { values: new Set([...(this.#versions.get(id)?.values ?? []), ...values]), plan })
    this.#all = null
  }

  /** Forgets the versions with other ids. */
  keepOnly(ids: ReadonlySet<string>): void {
    for (const id of this.#versions.keys()) if (!ids.has(id)) this.#versions.delete(id)
    this.#all = null
  }

  /**
   * The values to hide in what a container prints; null if the agent has created it from a version that is not known.
   * @param servesFor a later version for which the container has stayed as it was
   */
  of({ labels, mounts }: Recipient, servesFor: number | null): readonly string[] | null {
    if (!(LABELS.inputs in labels)) return this.all
    const plans = [...this.#versions.values()].flatMap(({ plan }) => plan ?? [])
    const numbers = [Number(labels[LABELS.version]), servesFor]
    if (!plans.some(({ version }) => numbers.includes(version.number))) return null
    // After a restore the same number may stand for a version with other secrets, whose files have other paths.
    const placed = plans.flatMap(({ services }) => services.flatMap((each) => each.placed))
    const isKnown = (path: string): boolean => placed.some((each) => each.path === path)
    return mounts.filter((path) => path.startsWith(`${this.#folder}/`)).every(isKnown) ? this.all : null
  }
}
