import { existsSync, statfsSync, statSync } from 'node:fs'
import type { Test } from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { livePool, type PoolSite, sh, signal, snapshot, transfer } from './site.ts'

const MIB = 2 ** 20
/**
 * EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH. It acts only on a mount point, never on the disk of this machine. The unsynced file is
 * written just before it, because a `sync` of any other test would save that file while Python starts.
 */
const CUT_POWER = `import fcntl, os, struct, sys
assert os.path.ismount('small')
with open(sys.argv[1], 'w') as file: file.write('lost')
fcntl.ioctl(os.open('small', os.O_RDONLY), 0x8004587d, struct.pack('I', 2))`

export async function faultScenarios(t: Test, site: PoolSite): Promise<void> {
  const { real, folder } = site
  await site.addDisk('small', 'ext4', '2G')
  let pools = site.agent('small')
  let pool = await livePool(pools, 'shop')
  const [live, image] = [`${pool.path}/live`, `${folder}/small/.pools/shop/image`]
  const restartAgent = async (state?: string): Promise<void> => {
    pools = await site.restart('small', state)
    pool = pools.get('shop')
  }

  await t.test('Docker gets no empty folder, and an image gets no second loop device', async (t) => {
    await site.run('user', 'sleep 999', [`${live}/data:/data`])
    await until(() => sh('/', 'umount $1; echo done', pool.path), { why: 'the pool is unmounted' })
    await t.rejects(site.run('unmounted', 'true', [`${live}/data:/data`]))
    t.same(await pool.existing(['live/data'], signal), ['live/data'])
    t.equal(await sh('/', 'losetup -j $1 | wc -l', image), '1', safety('the device in use is reused'))
    await site.remove('user')
    await pool.deleteLive(1, signal)
    await t.rejects(site.run('without-live', 'true', [`${live}/data:/data`]))
    t.same(await pool.existing(['live'], signal), [])
  })

  await t.test('what has been acknowledged survives a power cut', async (t) => {
    const source = await livePool(site.agent('files'), 'source')
    await sh(source.path, 'head -c 8000000 /dev/urandom >live/file')
    await snapshot(source, 'received')
    const cutPower = async (): Promise<void> => {
      await sh(folder, 'python3 -c "$1" $2/unsynced', CUT_POWER, pool.path)
      const [helper] = await site.helpers('small')
      await real.ask(`POST /containers/${helper}/kill`)
      await until(() => sh(folder, 'umount -R small; echo done'), { why: 'the disk is unmounted' })
      await until(async () => (await sh(folder, 'losetup -j small.disk')) === '', {
        why: 'the disk is released',
      })
      await sh(folder, 'mount -o loop small.disk small')
      await real.ask(`POST /containers/${helper}/start`)
      await until(() => existsSync(`${pool.path}/snapshots`), { why: 'the helper mounts the pool by itself' })
      t.equal(await sh(pool.path, 'cat unsynced || true'), '', 'the cut drops unsynced writes')
    }
    await transfer(source, pool, 'received', null)
    await cutPower()
    await t.resolves(
      sh(pool.path, 'cmp snapshots/received/file $1/live/file', source.path),
      safety('the copy is whole'),
    )
    await pool.createLive(2, 'received', signal)
    await sh(live, 'echo new >file')
    await snapshot(pool, 'own', 2, 'received', 'awaited')
    await cutPower()
    await pool.writeText('live/notes/mark', 'kept', signal)
    await cutPower()
    t.equal(
      await sh(pool.path, 'cat snapshots/own/file live/notes/mark'),
      'new\nkept',
      safety('the changes are there'),
    )
  })

  await t.test('the helper outlasts restarts, and an outdated one is replaced', async (t) => {
    const first = await site.helpers('small')
    await restartAgent()
    t.same(await pools.list(signal), ['shop'])
    t.same(await site.helpers('small'), first)
    await restartAgent('other-state')
    t.same(await pools.list(signal), ['shop'])
    const second = await site.helpers('small')
    t.equal(second.length, 1)
    t.notSame(second, first)
  })

  await t.test('a pool grows without the agent, up to the reserve of the disk', async (t) => {
    await restartAgent('other-state')
    await sh('/', 'fstrim $1', pool.path)
    await until(() => statSync(image).blocks * 512 >= 1024 * MIB, { why: 'the holes of fstrim are filled' })
    await sh(live, 'dd if=/dev/zero of=big bs=1M count=1100')
    t.match(await pool.maintain(signal), { pressure: 'tight' })
    await snapshot(pool, 'history', 2)
    await sh(live, 'i=0; while fallocate -l 32M rest-$i; do i=$((i+1)); done')
    t.match(await pool.maintain(signal), { pressure: 'full' })
    const { bavail, bsize } = statfsSync(image)
    t.ok(bavail * bsize > 250 * MIB, 'the reserve is left')
    await t.rejects(pools.create('second', 0, signal), { code: 'POOL_NO_ROOM' })
    await sh(folder, 'fallocate -l 2G small/filler || true; rm $1/big', live)
    await pool.deleteSnapshots(['history'], signal)
    await until(async () => (await pool.maintain(signal)).pressure === 'none', {
      why: 'the room of the snapshot is free',
    })
    await t.resolves(
      sh(live, 'dd if=/dev/zero of=big bs=1M count=20 conv=fsync'),
      'the pool works on a full disk',
    )
  })
}
