// @long: run by `npm run test:long`

import t from 'tap'
import { safety } from '../../../safety.ts'
import { seededRandom } from '../../../seeded-random.ts'
import { Simulation } from './simulation.ts'

const SEEDS = Number(process.env.CONSTELLATION_TEST_SEEDS ?? 96)

t.setTimeout(600_000)

t.test('projects of each kind under random faults and commands', { timeout: 600_000 }, async (t) => {
  const failures = Array.from({ length: SEEDS }, (_, seed) => [
    seed,
    new Simulation(seed, seededRandom(seed)).run(),
  ])
    .filter(([, failure]) => failure !== null)
    .map(([seed, failure]) => `seed ${seed}: ${failure}`)
  t.same(
    failures.slice(0, 1),
    [],
    safety('one copy where asked, never without its data, and at rest in the end'),
  )
})
