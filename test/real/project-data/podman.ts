import type { Test } from 'tap'
import { Moves } from '../../providers/projects/data/on-engines/moves.ts'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import { unavailable } from '../docker/own-namespace.ts'
import { RealHost } from './hosts.ts'

/** Podman's archive API cannot copy data. */
export function podmanScenarios(t: Test, n1: RealHost): void {
  const skip = unavailable(['podman']) ?? false
  t.test('a move to or from Podman is refused before anything stops', { skip }, async (t) => {
    const p1 = new RealHost('p1', 'podman')
    t.teardown(() => p1.engine.close())
    await p1.engine.start()
    const project = await n1.deploy(projectOf('podman', await shapeOf({ db: ['db:/a'] })))
    const moves = await Moves.start(t, [n1, p1], project)
    t.match(await moves.step('m1', p1, 'preparing'), {
      state: 'failed',
      text: /^p1 runs Podman.*another host/,
    })
    await moves.set({ homes: project.homes.map((home) => ({ ...home, node: 'p1' })) })
    t.match(await moves.step('m2', n1, 'preparing'), {
      state: 'failed',
      text: /^p1 runs Podman.*n1 --existing/,
    })
  })
}
