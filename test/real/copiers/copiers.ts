/* Runs each copier of the contract through the product's own code. */

import { basename } from 'node:path'
import type { Test } from 'tap'
import type { CopierName } from '../../../providers/projects/data/copy-contract.ts'
import type { Move } from '../../../providers/projects/model/project.ts'
import type { Moves } from '../../providers/projects/data/on-engines/moves.ts'
import { livePool, signal, snapshot, transfer } from '../pools/site.ts'
import { accessTo, agentOf, orderOf } from '../restic/site.ts'
import type { changeSample } from './sample.ts'
import { breakMethod, type CopySite, hideGnuTar } from './site.ts'

/** Copies a folder, calls `change` on it after the first pass, and returns the paths of the original and its copies. Rejects if the copier fails. */
type Copier = (t: Test, from: string, change: typeof changeSample) => Promise<readonly string[]>

export async function copiersOf(root: Test, site: CopySite): Promise<Record<CopierName, Copier>> {
  const { n2, pools } = site
  const agent = pools.agent('p1')
  const [pool, standby] = [await livePool(agent, 'holder'), await livePool(agent, 'standby')]
  const restic = agentOf('p1', pools.folder, pools.real.socket, 0)
  root.teardown(() => restic.stop())
  const repository = restic.open(accessTo('p1'))
  await repository.create(signal)

  function moving(
    inPasses: boolean,
    begin: (t: Test, name: string, from: string) => Promise<Moves>,
    more: Partial<Move> = {},
  ): Copier {
    return async (t, from, change) => {
      const moves = await begin(t, basename(from), from)
      const requests = new Set<string>()
      moves.onRequest = (kind) => requests.add(kind)
      const checked = await moves.step('m1', n2, 'preparing', more)
      if (checked.state === 'failed') throw new Error(checked.text)
      await change(from)
      const { state, text, places } = await moves.step('m1', n2, 'copying', more)
      if (state === 'failed') throw new Error(text)
      if (!from.endsWith('-damaged'))
        t.equal(!requests.has('send'), inPasses, 'the move has used this copier')
      return [from, n2.pathOf(Object.values(places)[0])]
    }
  }

  /** Returns where the pool has the folder. */
  async function copyIn(from: string, isFinal = true): Promise<string> {
    const path = `live/${basename(from)}`
    await pool.copy({ direction: 'in', place: { path: from }, path, isFinal }, signal)
    return `${pool.path}/${path}`
  }

  async function restored(from: string, change: typeof changeSample): Promise<string> {
    const at = (path: string) => [{ place: { path }, path: 'folders/data' }]
    const first = await repository.save(orderOf(at(from), { isLive: true }), signal)
    await change(from)
    const { id } = await repository.save(orderOf(at(from), { parent: first.id }), signal)
    await repository.restore(id, at(`${from}-restored`), () => {}, signal)
    return `${from}-restored`
  }

  return {
    passes: moving(true, (t, name, from) => site.deploy(t, name, from)),
    archive: moving(false, (t, name, from) => hideGnuTar(t).then(() => site.deploy(t, name, from))),
    passesAlone: moving(
      true,
      (t, name, from) => site.deploy(t, name, from).finally(() => breakMethod(n2, 'applyMetadata')),
      { acceptsLoss: true },
    ),
    archiveAlone: moving(false, (t, name, from) => site.deploy(t, name, from, [n2])),
    async rsync(_, from, change) {
      const out = {
        direction: 'out',
        place: { path: `${from}-out` },
        path: `live/${basename(from)}`,
      } as const
      await copyIn(from, false)
      await pool.copy({ ...out, isFinal: false }, signal)
      await change(from)
      const inPool = await copyIn(from)
      await pool.copy({ ...out, isFinal: true }, signal)
      return [from, inPool, out.place.path]
    },
    // A snapshot cannot contain a damaged ext4, so that sample fails on its way into the pool.
    async btrfs(_, from, change) {
      const inPool = await copyIn(from)
      await snapshot(pool, 'first')
      await transfer(pool, standby, 'first', null)
      await change(inPool)
      await snapshot(pool, 'second')
      await transfer(pool, standby, 'second', 'first')
      await standby.createLive(2, 'second', signal)
      return [inPool, `${standby.path}/live/${basename(from)}`]
    },
    restic: async (_, from, change) => [from, await restored(from, change)],
    resticIntoPool: async (_, from, change) => [from, await copyIn(await restored(from, change))],
  }
}
