import t from 'tap'
import { recoveryLimitMs } from '../../../../providers/projects/model/pooled.ts'

t.test('only a retried start on a pool gets more time', async (t) => {
  const project = {
    healthyWithinMs: 10,
    rollout: null,
    standby: { epochs: [{ number: 2 }] },
    setbacks: { count: 2 },
  }
  const changes = [
    {},
    { setbacks: { count: 9 } },
    { setbacks: undefined },
    { rollout: {} },
    { standby: undefined },
  ]
  t.same(
    changes.map((change) => recoveryLimitMs({ ...project, ...change })),
    [40, 320, 10, 10, 10],
  )
})
