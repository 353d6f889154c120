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
  {
    sentence: 'a move whose start fails has no way back',
    edits: [
      {
        file: 'providers/projects/schedule/way-back.ts',
        from: 'if (!runs || current === null || !cluster.undoesFailedStarts) return {}',
        to: 'return {}',
      },
    ],
    scene: [FILE, 'without a standby, a move'],
    says: /"move shop n3" goes back/,
  },
  {
    sentence: 'a rollback restores the data of only one group',
    edits: [
      {
        file: 'providers/projects/groups/data-rollback.ts',
        from: 'if (reached.length === 1) return records',
        to: 'return records',
      },
    ],
    scene: [FILE, 'two groups go back'],
    says: /all groups go back/,
  },
  {
    sentence: 'a release lacks the last writes before the stop',
    edits: [
      {
        file: 'providers/projects/data/standby/conversion.ts',
        from: "await copyAll(attempt, copies, { direction: 'out'",
        to: "if (!isFinal) await copyAll(attempt, copies, { direction: 'out'",
      },
    ],
    scene: [FILE, '`release` hands'],
    says: /Compose has every row/,
  },
  {
    sentence: 'a sick holder gives its lease up without a proof that its containers have ended',
    edits: [
      {
        file: 'providers/projects/schedule/letting-go.ts',
        from: "if (processes === 'unknown') return 'unproven'",
        to: '',
      },
    ],
    scene: [FILE, 'a holder whose Docker hangs'],
    says: /runs twice|nothing is given up without a proof/,
  },
  {
    sentence: 'a holder sends nothing while its Docker stops',
    edits: [
      {
        file: 'providers/projects/runner/sickness/watch.ts',
        from: 'this.#sendLastWrites(held(), signal)',
        to: 'Promise.resolve()',
      },
    ],
    scene: [FILE, 'a restart of Docker'],
    says: /a stopped Docker loses no row/,
  },
  {
    sentence: 'one of two hosts that boots alone starts its projects at once',
    edits: [
      {
        file: 'providers/projects/runner/start-gate.ts',
        from: 'this.#options.bootWaitMs() - LEADER_WAIT_MS',
        to: '0',
      },
    ],
    scene: [FILE, 'a holder that boots alone'],
    says: /a holder that boots alone waits/,
  },
  {
    sentence: 'a holder lets all answers pass',
    edits: [
      {
        file: 'providers/projects/confirmation/held-writes.ts',
        from: 'const wait = this.#begin(end)',
        to: 'return end(true), () => {}\nconst wait = null',
      },
    ],
    scene: [FILE, 'under random faults'],
    says: /no confirmed write is lost in a round|it is armed, and n\d lacks rows/,
  },
  {
    sentence: 'the restore of a snapshot empties the items that came into the pool later',
    edits: [
      {
        file: 'providers/projects/data/standby/snapshot-restore.ts',
        from: 'const later = await stage(true)',
        to: 'const later = []',
      },
    ],
    scene: [FILE, 'the preview names later items'],
    says: /the later items keep their data on the standby/,
  },
  {
    sentence: 'the restore of a stopped project is done before its holder has begun the epoch',
    edits: [
      {
        file: 'providers/projects/schedule/operations/starting.ts',
        from: 'const isOpening = !shouldRun && awaitsEpoch(operation)',
        to: 'const isOpening = false',
      },
    ],
    scene: [FILE, 'later items outlast the restore of a stopped project'],
    says: /the later items keep their data after a removal/,
  },
  {
    sentence: 'a host does not report the pool that it has kept after --no-standby',
    edits: [
      { file: 'providers/projects/data/standby/standbys.ts', from: 'this.#spared.size === 0', to: 'true' },
    ],
    scene: [FILE, 'an old holder that returns after'],
    says: /project-unsent-writes/,
  },
]
