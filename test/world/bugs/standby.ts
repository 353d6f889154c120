import type { Bug } from './bug.ts'

const FILE = 'scenes/standby/all.test.ts'

export const BUGS: readonly Bug[] = [
  {
    sentence: 'a holder that was set back takes the newer copy of its standby for its own',
    edits: [
      {
        file: 'providers/projects/data/standby/newer-data.ts',
        from: 'if (copy === undefined || pool.find(copy.name)) return undefined',
        to: 'return undefined',
      },
    ],
    scene: [FILE, 'a holder that was set back'],
    says: /the older data do not run/,
  },
  {
    sentence: 'the snapshot for a rollback is from before the stop of the old version',
    edits: [
      {
        file: 'providers/projects/runner/update/deploy-snapshot.ts',
        from: 'this.#created ??= this.#create()',
        to: '',
      },
    ],
    scene: [FILE, 'a rollback with the data'],
    says: /the last rows of the old version stay/,
  },
  {
    sentence: 'a standby takes over with a copy whose age it cannot tell',
    edits: [
      {
        file: 'providers/projects/data/standby/switch-target.ts',
        from: "if (move.kind === 'takeover' && certainMs === null)",
        to: 'if (false)',
      },
    ],
    scene: [FILE, 'after a power cut of all hosts'],
    says: /a copy of unknown age is not started/,
  },
  {
    sentence: 'the answer to a write does not wait for the standby',
    edits: [
      {
        file: 'providers/projects/confirmation/project-confirmer.ts',
        from: 'keeper.cycles.secured(request.signal).then(done, () => {})',
        to: 'Promise.resolve({ replica: standby.node, epoch: standby.epochs.at(-1).number }).then(done)',
      },
    ],
    scene: [FILE, 'a confirmed write'],
    says: /the standby has an answered write/,
  },
]
