import { simulate } from '../world/simulate.ts'
import { HOST_NAMES } from './cluster.ts'
import { SimulatedRig } from './rigs/simulated.ts'
import { type Played, playTogether, type RunOptions, type Sequence } from './run.ts'

/** No step may take longer than this, on average. */
const STEP_MS_MAX = 600_000

/** Plays sequences side by side in a new world with so many hosts. What ends the world early is the error of each. */
export async function playSimulated(
  sequences: readonly Sequence[],
  size: number,
  options: RunOptions,
): Promise<Played[]> {
  const withinMs = STEP_MS_MAX * (5 + Math.max(...sequences.map(({ steps }) => steps.length)))
  let played: Played[] = []
  await simulate(
    async (world) => {
      played = await playTogether(new SimulatedRig(world, HOST_NAMES.slice(0, size)), sequences, options)
    },
    { withinMs },
  ).catch(({ message, cause }) => {
    const error = `${message}\n${cause?.stack}`
    played = sequences.map(({ name }) => ({ name, operations: [], outcomes: [], failures: [], error }))
  })
  return played
}
