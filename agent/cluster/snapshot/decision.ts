import type { KeyRecord, StateView } from '../../../consensus/client.ts'
import { listed } from '../../../runtime/words.ts'

/** Whose data count: `keep` those of the cluster, or `restore` those of the snapshot. */
export type Choice = 'keep' | 'restore'

/** What an operator has said about a restore. */
export interface Choices {
  readonly settings?: Choice | undefined
  readonly access?: Choice | undefined
  readonly tlsRoot?: Choice | undefined
  readonly secrets?: Choice | undefined
  /** The cluster keys from the time of the snapshot. They only open the TLS root and the secrets, and are not kept. */
  readonly oldKeys?: readonly Uint8Array[] | undefined
  /** The files of the pushed sources have come along with the snapshot. */
  readonly hasPushedFiles?: boolean
}

/** The HTTP header that carries one of `oldKeys`, in base64. */
export const OLD_KEY_HEADER = 'x-constellation-old-key'

/** The cluster into which a snapshot is restored. */
export interface RestoreTarget {
  readonly view: Pick<StateView, 'kvGet' | 'kvList' | 'size'>
  /** The snapshot is of this cluster, or of one from which this one was recovered. */
  readonly isOwn: boolean
  readonly choices: Choices
}

/** `kept`: the cluster keeps its own, and that of the snapshot is dropped. `absent`: the snapshot has none. */
export const OUTCOMES = ['restored', 'kept', 'absent'] as const

/** What becomes of one part of a snapshot. */
export interface PartOutcome {
  readonly outcome: (typeof OUTCOMES)[number]
  readonly detail: string
  /** The keys of this part that the restore writes. To keep a key, it must be among them. */
  readonly records: readonly KeyRecord[]
  /** What the operator must do after the restore, each as one line. */
  readonly warnings?: readonly string[]
}

/** A verdict, or why there can be none until the operator has done something. */
export type PartDecision = PartOutcome | { readonly refusal: string }

/** Names in double quotes, as a list in a sentence. */
export function quoted(names: readonly string[]): string {
  return listed(names.map((name) => JSON.stringify(name)))
}

/** A remark for the detail of a verdict, such as `dropped: "a" and "b"`; none without names. */
export function named(what: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`${what}: ${quoted(names)}`]
}

/** Whether two lists have the same keys and values in the same order. */
export function areSame(ours: readonly KeyRecord[], theirs: readonly KeyRecord[]): boolean {
  return (
    ours.length === theirs.length &&
    ours.every(({ key, value }, i) => key === theirs[i]?.key && Buffer.compare(value, theirs[i].value) === 0)
  )
}
