import type { Bug } from './bug.ts'

export const BUGS: readonly Bug[] = [
  {
    sentence: 'the log is not synced',
    edits: [
      {
        file: 'consensus/storage/level-store.ts',
        from: 'this.#db.batch(operations, { sync })',
        to: 'this.#db.batch(operations, { sync: sync && !operations.some(({ key }) => key === KEY.lastIndex) })',
      },
    ],
    scene: ['scenes/cluster.test.ts', 'an acknowledged write outlives'],
    says: /no acknowledged write is lost/,
  },
]
