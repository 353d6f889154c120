/* How a rollout shifts requests to its version, and how far a canary has got. */

/** How a new version gets its requests. */
export type Strategy =
  | { readonly kind: 'rolling' }
  | { readonly kind: 'canary'; readonly percent: number; readonly steps?: CanarySteps }
  | { readonly kind: 'keep-old' }

/** Makes a canary advance, and be promoted or rolled back, without a user. */
export interface CanarySteps {
  /** The percentages that follow the first. */
  readonly later: readonly number[]
  /** How long each percentage is watched at least. */
  readonly stepMs: number
}

/** How far a canary with steps is. */
export interface CanaryProgress {
  /** The number of steps before the current one. */
  readonly passed: number
  /** The latest figures, or what the step waits for. */
  readonly text: string
  /** Since when the step waits for something other than its time, in milliseconds since 1970. */
  readonly heldSinceMs?: number
  /** The last step has passed too, with the figures in `text`. */
  readonly isAccepted?: true
}
