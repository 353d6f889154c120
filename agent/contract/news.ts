import type { KvOperation } from '../../consensus/client.ts'

/** Something that people are told once, and that is no problem. */
export interface FeatureNews {
  readonly title: string
  readonly lines: readonly string[]
  /** Notes it as told, and fails if it has been. It commits together with the notifications. */
  readonly noting: KvOperation
}

/** A feature that has news for the notifier. */
export interface NewsSource {
  /** Returns what is untold, or in how many milliseconds to ask again unless something changes. */
  next(signal: AbortSignal): Promise<FeatureNews | number>
  onChange(listener: () => void): () => void
}
