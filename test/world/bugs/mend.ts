import type { Bug } from './bug.ts'

export type Edit = readonly [file: string, from: string, to: string]

export const PROVIDER = 'providers/projects'
export const FEATURE = 'agent/features/projects'
export const SEQUENCES = 'tester/sequences'

/** A fault that the product has had, which these edits bring back. `file` is a test below `scenes`, without its ending. */
export function mend(
  sentence: string,
  [file, name, says]: readonly [file: string, name: string, says: RegExp],
  ...edits: readonly Edit[]
): Bug {
  return {
    sentence,
    edits: edits.map(([file, from, to]) => ({ file, from, to })),
    scene: [`scenes/${file}.test.ts`, name],
    says,
  }
}
