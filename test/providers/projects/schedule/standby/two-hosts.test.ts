import t from 'tap'
import { safety } from '../../../../safety.ts'
import { TwoHostSimulation } from './simulation.ts'

const SEEDS = Number(process.env.CONSTELLATION_TEST_SEEDS ?? 12)

t.test('two hosts take over from each other, whichever of them votes', async (t) => {
  const simulations = Array.from({ length: SEEDS }, (_, seed) => new TwoHostSimulation(seed))
  const [failure] = simulations.flatMap((each, seed) => each.run()?.concat(`\nseed ${seed}`) ?? [])
  t.equal(failure, undefined, safety('one writer once the hosts meet, and no write is dropped'))
  const reached = new Set(simulations.flatMap(({ model }) => [...model.invariants.reached]))
  t.equal([...reached].filter((each) => each.startsWith('one of two')).length, 5, 'all cases have occurred')
})
