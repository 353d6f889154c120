/* What an operation consists of: how the generator draws it, and how it is played. */

import type { Cluster } from './cluster.ts'
import type { Project } from './model.ts'
import type { Play } from './play.ts'
import type { Host } from './rigs/rig.ts'

/** What the generator guesses about a project, as if each step succeeded. It only makes useful steps likelier. */
export interface Sketch {
  readonly letter: string
  isDeployed: boolean
  isStopped: boolean
  isEdited: boolean
  hasStandby: boolean
  confirms?: boolean
  /** How it is routed, in a seed with logins. */
  route?: 'labels' | 'domain'
  isLocked?: boolean
  hasMoved?: boolean
  hasTrash?: boolean
  backups: number
  versions: number
  /** The kinds of its mounts, by the ids of their stores. A dropped one has the kind `dropped`. */
  readonly mounts: Map<string, string>
}

export interface Dice {
  /** @throws Error if there is nothing to choose from */
  pick<T>(choices: readonly T[]): T
  chance(probability: number): boolean
}

/** An operation on one project. Its step is `NAME LETTER ARGUMENT...`. */
export interface ProjectOperation {
  /** How likely it is now, beside the others; 0 for never. An operation without a weight is only for replays. */
  weight?(sketch: Sketch): number
  /** Chooses the arguments, and notes in the sketch what the step will probably do. */
  draw?(sketch: Sketch, dice: Dice, others: readonly Sketch[]): string[]
  /** Every seed has it. Each other operation is left out of some seeds, so that the rest meet more often. */
  readonly isBasic?: true
  /** It changes only the Compose file, so there is nothing to check. */
  readonly isEdit?: true
  /** The subcommand of `projects` without which it is skipped. */
  readonly needs?: string
  /** Returns false if it does not apply now. Such a step is not counted. */
  run(play: Play, project: Project, ...more: string[]): Promise<unknown> | unknown
}

/** An operation on a host, which meets all sequences that are played there. Its step is `NAME HOST ARGUMENT...`. */
export interface HostOperation {
  readonly weight: number
  /** It applies only to a cluster of this many hosts. */
  readonly clusterSize?: 2 | 3
  draw?(dice: Dice): string[]
  /** Returns false if it does not apply. */
  run(cluster: Cluster, plays: readonly Play[], host: Host, ...more: string[]): Promise<unknown>
  /** Ends what it has begun. This happens just before the next operation on a host, or at the end. */
  end?(cluster: Cluster, plays: readonly Play[], host: Host): Promise<unknown>
}

/** The ids of the mounts of these kinds. */
export function storesIn({ mounts }: Sketch, ...kinds: readonly string[]): string[] {
  return [...mounts].filter(([, kind]) => kinds.includes(kind)).map(([id]) => id)
}

/** A weight that holds only under a condition. */
export function when(condition: boolean, weight: number): number {
  return condition ? weight : 0
}
