import type { Bug } from './bug.ts'

const GUARDS = 'scenes/routes/guards.test.ts'
const DONE = 'scenes/routes/done.test.ts'
const DIRECT = 'scenes/routes/direct.test.ts'
const UPDATES = 'scenes/routes/updates.test.ts'
const BREACH = /no visitor gets in without the login/

export const BUGS: readonly Bug[] = [
  {
    sentence: 'a direct route leads to the address that Docker has given the container',
    edits: [
      {
        file: 'providers/reach/direct/direct-routes.ts',
        from: 'host: second.address',
        to: 'host: second.first',
      },
    ],
    scene: [DIRECT, 'a container that inherits'],
    says: /the stranger gets no visitor/,
  },
  {
    sentence: 'a direct route leads past the gate',
    edits: [
      {
        file: 'providers/reach/direct/direct-routes.ts',
        from: ' || gateProject(service) !== undefined',
        to: '',
      },
    ],
    scene: [DIRECT, 'confirmed writes'],
    says: /the gate has no way round/,
  },
  {
    sentence: 'an update sees only the connections of tunnels',
    edits: [{ file: 'agent/features/reach/part.ts', from: ' && !direct?.isInUse(instance)', to: '' }],
    scene: [DIRECT, 'an update waits'],
    says: /no request is lost/,
  },
  {
    sentence: 'a version that comes back after a crash has its own middlewares and ports',
    edits: [
      {
        file: 'providers/projects/schedule/kept-guards.ts',
        from: 'withClosedPorts(withMiddlewares(shape, guards), guards)',
        to: 'shape',
      },
    ],
    scene: [GUARDS, 'a crash on probation'],
    says: BREACH,
  },
  {
    sentence: 'a guard that the running version does not define is left out',
    edits: ['undefinedNames.includes(name)', 'guards.length === 0'].map((condition) => ({
      file: 'providers/traefik/logins/kept-steps.ts',
      from: `${condition}) return notDefined(written)`,
      to: `${condition}) return []`,
    })),
    scene: [GUARDS, 'a rollback by hand'],
    says: /desk.test\/admin answers 200/,
  },
  {
    sentence: 'an old copy gets only the guards of the versions that serve beside it',
    edits: [
      { file: 'providers/traefik/logins/kept-guards.ts', from: 'if (kept.size === 0) return', to: 'return' },
    ],
    scene: [GUARDS, 'a host returns'],
    says: BREACH,
  },
  {
    sentence: 'a guard has the definition of the version that runs',
    edits: [
      {
        file: 'agent/features/projects/domains/kept-guards.ts',
        from: '...(definitions && { definitions }),',
        to: '',
      },
    ],
    scene: [GUARDS, 'a rollback brings back no leaked password'],
    says: BREACH,
  },
  {
    sentence: 'the answer of a login counts as that of the application',
    edits: [
      {
        file: 'agent/features/projects/route-check/own-routes.ts',
        from: 'mayBeOfMiddleware(replies, way)',
        to: 'false',
      },
    ],
    scene: [DONE, 'behind a login'],
    says: /the version that works is back/,
  },
  {
    sentence: 'a deploy is done although the application answers with an error',
    edits: [
      {
        file: 'agent/features/projects/cli/watching/routes.ts',
        from: 'const erring = routes.find(({ serverError }) => serverError)',
        to: 'const erring = undefined',
      },
    ],
    scene: [DONE, 'a first version'],
    says: /a domain that answers 500 is not done/,
  },
  {
    sentence: 'a deploy is done although no host has a Traefik',
    edits: [
      {
        file: 'agent/features/projects/serving/domains.ts',
        from: 'if (domains.length === 0) return',
        to: 'return',
      },
    ],
    scene: [DONE, 'without Traefik'],
    says: /a domain that nothing serves is not done/,
  },
  {
    sentence: 'a copy that has to stop first stays in the routes',
    edits: [
      { file: 'providers/projects/runner/update/replacement.ts', from: 'await drainCopy(signal)', to: '' },
    ],
    scene: [UPDATES, 'copies with a fixed port'],
    says: /no request is lost/,
  },
]
