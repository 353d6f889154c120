import type { Test } from 'tap'
import { MIB } from '../../../providers/pools/helper/space.ts'
import { PoolStorage } from '../../../providers/pools/helper/storage.ts'
import { StoredPool } from '../../../providers/pools/helper/stored-pool.ts'
import type { RoundKind } from '../../../providers/pools/pool.ts'
import { safety } from '../../safety.ts'
import { sh, signal } from './site.ts'

const FAULTS = {
  'has refused some data': 'head -c 1M /dev/urandom >$1/live/file; sync $1/live/file',
  'has aborted a transaction': 'seq -f $1/live/%g 2000 | xargs mkdir; sync -f $1',
}

/** A sparse image on a disk that is full for a moment loses writes, as a failing disk does. */
export async function writeErrorScenarios(t: Test, folder: string): Promise<void> {
  for (const [fault, script] of Object.entries(FAULTS))
    await t.test(`a pool that ${fault} confirms no write`, async (t) => {
      await sh(folder, 'mkdir -p failing; mount -t tmpfs -o size=32M none failing')
      const storage = new PoolStorage(`${folder}/failing/pool`, async () => true)
      t.teardown(() => storage.unmount().then(() => sh(folder, 'umount --lazy failing')))
      await storage.format(512 * MIB)
      await storage.mount()
      const [pool, call] = [new StoredPool(storage, folder), { signal }]
      const take = async (name: string, round: RoundKind): Promise<void> => {
        const last = (await pool.contents()).snapshots.at(-1) ?? null
        if ((await pool.prepareSnapshot(call, 1, name, last, round)) !== 'changed') return
        await pool.draftSnapshot(call, 1, name, [])
        await pool.confirmSnapshot(call, name, round)
      }
      await pool.createLive(call, 1, null)
      await take('a', 'awaited')
      await sh(
        folder,
        `cat /dev/zero >failing/filler || :; (${script}) || :; rm failing/filler`,
        storage.path,
      )
      await t.rejects(take('b', 'awaited'), safety('not in the next cycle'))
      await t.rejects(take('c', 'awaited'), safety('and not in the one after it'))
      if (fault === 'has refused some data')
        await t.resolves(take('d', 'regular'), 'a regular round goes on, so that the standby stays current')
    })
}
