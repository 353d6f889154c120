import { spawn } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { visitFor } from './faults.ts'
import type { Scene } from './scene.ts'

/** Makes life hard for the cluster, and answers a function that ends it. */
export type Strain = (scene: Scene) => Promise<() => unknown>

export function packetLoss(percent: number): Strain {
  return async ({ fabric }) => {
    await fabric.lose(percent)
    return () => fabric.lose(0)
  }
}

/** Four endless loops for each core. */
export const busyCores: Strain = async () => {
  const loop = ['--pdeathsig', 'KILL', 'sh', '-c', 'while :; do :; done']
  const burners = Array.from({ length: 4 * availableParallelism() }, () =>
    spawn('setpriv', loop, { stdio: 'ignore' }),
  )
  return () => burners.map((burner) => burner.kill('SIGKILL'))
}

/** What flaps in `ms` under a strain: how often `lb_leader` is granted, the gaps of the address in milliseconds, and the new terms. */
export async function flapsUnder(
  scene: Scene,
  strain: Strain,
  ms: number,
): Promise<{ moves: number; gaps: number[]; terms: number }> {
  const holder = await scene.settled()
  const count = async () => ({
    moves: scene.agents.flatMap((agent) =>
      agent.log().filter(({ lease, event }) => lease === 'lb_leader' && event === 'acquired'),
    ).length,
    terms: (await holder.status()).term,
  })
  const before = await count()
  if (before.moves === 0)
    throw new Error('no log shows the first grant of lb_leader, so moves cannot be counted')
  const since = performance.now()
  const end = await strain(scene)
  await visitFor(scene, ms).finally(end)
  const { moves, terms } = await count()
  return { moves: moves - before.moves, gaps: scene.kernels.gapsSince(since), terms: terms - before.terms }
}
