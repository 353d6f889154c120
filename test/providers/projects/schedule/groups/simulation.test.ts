// @long: run by `npm run test:long`

import t from 'tap'
import { safety } from '../../../../safety.ts'
import { GroupsSimulation } from './simulation.ts'

const SEEDS = Number(process.env.CONSTELLATION_TEST_SEEDS ?? 8)

for (let seed = 0; seed < SEEDS; seed++)
  t.test(`a split project under the random faults and commands of seed ${seed}`, async (t) => {
    t.equal(
      await new GroupsSimulation(seed).run(),
      null,
      safety('one version, in order, with its data, and at rest in the end'),
    )
  })
