import type { Bug } from './bug.ts'

const RUNNER = 'providers/projects/runner'
const SCHEDULE = 'providers/projects/schedule'
const SCENES = 'scenes/projects/all.test.ts'

export const BUGS: readonly Bug[] = [
  {
    sentence: 'an old container is stopped while it is in the routes',
    edits: [
      { file: `${RUNNER}/update/update.ts`, from: "await this.#context.steer(containers, 'none')", to: '' },
    ],
    scene: [SCENES, 'a routed service is replaced'],
    says: /the routes change in between/,
  },
  {
    sentence: 'a renamed service starts beside the old one on its volume',
    edits: [{ file: `${RUNNER}/update/replacement.ts`, from: '[...old, ...others]', to: 'old' }],
    scene: [SCENES, 'a service with a volume'],
    says: /nor if the service is renamed/,
  },
  {
    sentence: 'Docker may create a folder of data that is missing',
    edits: [{ file: `${RUNNER}/update/creating.ts`, from: 'hasFolders: true', to: 'hasFolders: false' }],
    scene: [SCENES, 'a folder that is moved'],
    says: /nothing starts on an empty folder/,
  },
  {
    sentence: 'a stop by hand is known only from the events of the engine',
    edits: [
      {
        file: `${RUNNER}/supervisor.ts`,
        from: 'isStopped && run !== null && run === stoppedIn',
        to: 'false',
      },
    ],
    scene: [SCENES, 'a container that a backup program'],
    says: /nor by an agent that restarts/,
  },
  {
    sentence: 'a repair leaves the containers of plain Compose for later',
    edits: [{ file: `${RUNNER}/update/update.ts`, from: 'await dropPlain(context, signal)', to: '{}' }],
    scene: [SCENES, 'plain Compose does not stay'],
    says: /Compose has nothing left to start/,
  },
  {
    sentence: 'a crash on probation is not reported',
    edits: [{ file: `${RUNNER}/supervisor.ts`, from: 'this.#listeners.onExit(container)', to: '' }],
    scene: [SCENES, 'a crash on probation'],
    says: /a crash on probation goes back/,
  },
  {
    sentence: 'the guard ignores a deadline that has passed',
    edits: [
      {
        file: 'providers/guard/enforcer.ts',
        from: 'for (const each of due) this.#end(each)',
        to: 'if (Object.values(deadlines?.leases ?? {}).some((each) => hasPassed(each, now))) return',
      },
    ],
    scene: [SCENES, 'a copy that runs once'],
    says: /after a frozen agent/,
  },
  {
    sentence: 'the guard of a project has no patience with a network that stalls',
    edits: [{ file: 'providers/guard/timing.ts', from: 'stopMs: 8_000', to: 'stopMs: 4_000' }],
    scene: [SCENES, 'a short trouble'],
    says: /it runs on after/,
  },
  {
    sentence: 'a drained copy stops before its successor serves',
    edits: [{ file: `${SCHEDULE}/placing.ts`, from: 'if (needed.includes(each)) return [each]', to: '' }],
    scene: [SCENES, 'a drain and a reboot'],
    says: /stops once its successor serves/,
  },
  {
    sentence: 'a copy fails back to a host that has only just returned',
    edits: [{ file: `${SCHEDULE}/improving.ts`, from: 'STAY_MS = 60_000', to: 'STAY_MS = 0' }],
    scene: [SCENES, 'a rollout outlasts its command'],
    says: /a host must stay up/,
  },
  {
    sentence: 'a container does not depend on the revision of its secret',
    edits: [
      {
        file: `${RUNNER}/plan/plan-mounts.ts`,
        from: 'digestOf(version.secrets[name],',
        to: 'digestOf(name,',
      },
    ],
    scene: [SCENES, 'a changed secret'],
    says: /only its service is replaced/,
  },
  {
    sentence: 'a volume that was created again passes for the one with the data',
    edits: [
      {
        file: 'providers/projects/data/checks/volume-markers.ts',
        from: 'Labels?.[CREATED_LABEL] !== project)',
        to: 'false)',
      },
    ],
    scene: [SCENES, 'the remedies for missing data'],
    says: /the user is told of project-no-data/,
  },
]
