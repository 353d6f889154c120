import type { Bug } from './bug.ts'

const FILE = 'scenes/operations/all.test.ts'

export const BUGS: readonly Bug[] = [
  {
    sentence: 'a job that can change its host runs without a lease',
    edits: [
      {
        file: 'providers/projects/runner/exec/job-run.ts',
        from: 'hasLocalData || context.isGuarded || pinnedHosts?.length === 1',
        to: 'true',
      },
    ],
    scene: [FILE, 'a job without data'],
    says: /floating runs twice/,
  },
  {
    sentence: 'a forecast forgets that a group needs one that stays down',
    edits: [
      {
        file: 'providers/projects/forecast/outcomes.ts',
        from: 'const down = groups.filter(',
        to: 'const down = [].filter(',
      },
    ],
    scene: [FILE, 'a power cut of each host'],
    says: /split\/web is as foretold/,
  },
  {
    sentence: 'a drill clears a route whose project has a group that only the host runs',
    edits: [
      {
        file: 'agent/features/reboot/drill/drilled-host.ts',
        from: 'projects.some((name) => ownProjects.has(name))',
        to: 'false',
      },
    ],
    scene: [FILE, 'a route that needs'],
    says: /the report names what depends on the host/,
  },
  {
    sentence: 'the errors of a canary do not count',
    edits: [
      {
        file: 'providers/projects/canary/rule.ts',
        from: 'const matters = rateOf(canary)',
        to: 'const matters = false && rateOf(canary)',
      },
    ],
    scene: [FILE, 'a healthy version that fails'],
    says: /the bad version of plain goes back/,
  },
  {
    sentence: 'an automatic update makes no backup first',
    edits: [
      {
        file: 'agent/features/projects/updates/backup.ts',
        from: 'if (needy.length === 0) return []',
        to: 'return []',
      },
    ],
    scene: [FILE, 'a good image'],
    says: /a backup comes before the update/,
  },
  {
    sentence: 'the list of what only one host has lacks its standbys',
    edits: [
      {
        file: 'agent/features/projects/belongings/settings.ts',
        from: ', ...standby(group, replacement)]',
        to: ']',
      },
    ],
    scene: [FILE, 'a host with data'],
    says: /the list has all that only the host has/,
  },
  {
    sentence: 'the old majority runs the projects of a cluster that was recovered without it',
    edits: [
      {
        file: 'providers/projects/runner/copy-context.ts',
        from: 'this.with.isRecoveredElsewhere() && modeOf(this.project).isSingle',
        to: 'false',
      },
    ],
    scene: [FILE, 'with two zones'],
    says: /runs twice|the old majority starts no project/,
  },
]
