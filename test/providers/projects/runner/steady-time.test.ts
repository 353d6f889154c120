import t from 'tap'
import { steadyMsOf } from '../../../../providers/projects/runner/update/steady-time.ts'

/** n1 has begun the rollout of version 2, and n2 follows. */
function steadyMs(from: number | null, ofFirst: object, container: object = {}): number {
  const project = {
    rollout: { from, to: 2, updated: ['n1', 'n2'] },
    assignments: [{ node: 'n1', generation: 7 }],
  }
  const reports = new Map([['n1', { generation: 7, isStartedBeside: true, ...ofFirst }]])
  return steadyMsOf(project, reports, { node: 'n2', version: 2, replaces: from !== null, ...container })
}

t.test('an update waits less only once the version has stayed up on another host', async (t) => {
  t.equal(steadyMs(1, {}), 3000)
  t.equal(steadyMs(1, { isProven: true }), 2000)
  t.equal(steadyMs(1, { isProven: true, generation: 6 }), 3000, 'that report is about an earlier rollout')
  t.equal(steadyMs(1, { isProven: true }, { version: 1 }), 3000)
})

t.test('in a first deploy the first host waits for all', async (t) => {
  t.equal(steadyMs(null, {}, { node: 'n1' }), 3000)
  t.equal(steadyMs(null, {}), 0)
  t.equal(steadyMs(null, {}, { replaces: true }), 3000, 'plain Compose has visitors')
})
