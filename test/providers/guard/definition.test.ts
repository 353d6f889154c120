import t from 'tap'
import { type GuardPlan, guardDefinition } from '../../../providers/guard/definition.ts'

const PLAN: GuardPlan = {
  node: 'n1',
  folder: '/var/lib/constellation/guard/shared',
  socket: '/var/run/docker.sock',
  withRunOnce: false,
  program: { command: ['/usr/bin/c'], paths: ['/usr/bin/c'], libraries: ['/lib/libc.so.6'], revision: '1' },
  own: null,
}
const SOCKET = { Source: '/run/docker.sock', Destination: '/var/run/docker.sock' }
const mountsOf = (plan: GuardPlan) =>
  guardDefinition(plan).HostConfig?.Mounts?.map(({ Source, ReadOnly }) => `${Source}${ReadOnly ? '' : ' rw'}`)

t.test(
  'on a host it mounts the program, and an upgrade or another setting gives it another name',
  async (t) => {
    t.same(mountsOf(PLAN), [
      `${PLAN.folder} rw`,
      PLAN.socket,
      '/sys/fs/cgroup rw',
      '/usr/bin/c',
      '/lib/libc.so.6',
    ])
    const plans = [
      PLAN,
      { ...PLAN },
      { ...PLAN, withRunOnce: true },
      { ...PLAN, program: { ...PLAN.program, revision: '2' } },
    ]
    t.equal(new Set(plans.map((plan) => guardDefinition(plan).name)).size, 3)
  },
)

t.test(
  'an agent in a container lends its image, and names its mounts as the engine knows them',
  async (t) => {
    const volumes = [
      { Source: '/outer', Destination: '/var/lib' },
      { Source: '/volumes/data', Destination: '/var/lib/constellation' },
    ]
    const plan = { ...PLAN, own: { Image: 'sha256:1', Mounts: [SOCKET, ...volumes] } }
    t.equal(guardDefinition(plan).Image, 'sha256:1')
    t.same(mountsOf(plan), ['/volumes/data/guard/shared rw', '/run/docker.sock', '/sys/fs/cgroup rw'])
    const beside = { Source: '/x', Destination: '/var/lib/const' }
    t.throws(() => guardDefinition({ ...PLAN, own: { Image: 'sha256:1', Mounts: [SOCKET, beside] } }), {
      code: 'GRD_UNSUPPORTED',
      message: /guard\/shared is in no volume/,
    })
  },
)
