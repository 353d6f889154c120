import { statSync } from 'node:fs'
import type { Test } from 'tap'
import { mountableSectorBytes } from '../../../providers/pools/helper/sectors.ts'
import { MIB } from '../../../providers/pools/helper/space.ts'
import { PoolStorage } from '../../../providers/pools/helper/storage.ts'
import { until } from '../../until.ts'
import { livePool, type PoolSite, sh, signal } from './site.ts'

/** Pools with large sectors, and on a disk that reserves no space. */
export async function diskScenarios(t: Test, site: PoolSite): Promise<void> {
  await site.addDisk('odd', 'ext4', '3G')
  const disk = `${site.folder}/odd`

  const skip = mountableSectorBytes().includes(16_384) && 'this kernel mounts such a pool'
  await t.test('a pool from a kernel with pages of 16 KiB is recognised', { skip }, async (t) => {
    const pools = site.agent('odd')
    await livePool(pools, 'new')
    await sh(
      `${disk}/.pools`,
      'mkdir old; cd old; truncate -s 300M image; mkfs.btrfs -q -s 16384 image; mkdir $1',
      pools.get('old').path,
    )
    t.has(await pools.support(signal), {
      isOnZfs: false,
      sectorBytes: 4096,
      sectorBytesOfPools: { new: 4096, old: 16_384 },
    })
    await t.rejects(pools.get('old').contents(signal), /sectors have 16 KiB. Boot the kernel/)
    for (const name of ['new', 'old']) await pools.delete(name, signal)
  })

  // The kernels of the tests lack ZFS, so ext4 holds the sparse image.
  await t.test(
    'an image as on ZFS grows without being filled, and follows the room on its disk',
    async (t) => {
      const storage = new PoolStorage(`${disk}/sparse`, async () => true)
      await storage.format(512 * MIB)
      await storage.mount()
      t.teardown(() => storage.unmount())
      await until(async () => Number((await storage.maintain()).sizeBytes) > 1024 * MIB, { why: 'it grows' })
      t.equal((await storage.maintain()).pressure, 'none')
      t.ok(statSync(`${disk}/sparse/image`).blocks * 512 < 100 * MIB, 'its holes stay')
      await sh(disk, 'fallocate -l $(($(df -m --output=avail . | tail -1) - 300))M other')
      t.equal((await storage.maintain()).pressure, 'full', 'although btrfs sees free room')
    },
  )
}
