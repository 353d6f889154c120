// @long
import { sequenceOf } from '../../../data-model/generator.ts'
import { testSequences } from './play.ts'

const STEPS = 30

// An even seed has logins.
for (const [seed, hosts] of [
  [1, 3],
  [2, 3],
  [3, 2],
])
  testSequences(`seed ${seed}`, [{ name: `seed ${seed}`, steps: sequenceOf(seed, STEPS, hosts, 1) }], hosts)
