import type { Test } from 'tap'
import { MIB } from '../../../providers/pools/helper/space.ts'
import { PoolStorage } from '../../../providers/pools/helper/storage.ts'
import type { Pool } from '../../../providers/pools/pool.ts'
import { safety } from '../../safety.ts'
import { livePool, type PoolSite, sh, signal, snapshot, transfer } from './site.ts'

/** Scripts that create the entry `$1` with `$2` bytes, all of which btrfs stores in one node. */
export const ENTRIES = {
  attribute: `touch $1; python3 -c "import os; os.setxattr('$1', 'user.a', b'x' * $2)"`,
  link: `python3 -c "import os; os.symlink('x' * $2, '$1')"`,
} as const

/** Returns the size of the nodes in a pool's image, as btrfs-progs reads it. */
export async function nodeBytesOf({ path }: Pool): Promise<number> {
  return Number(/^nodesize\s+(\d+)/m.exec(await sh(path, 'btrfs inspect-internal dump-super ../image'))?.[1])
}

/** New pools beside those of 0.7.0, and on a disk without direct I/O. */
export async function formatScenarios(t: Test, site: PoolSite): Promise<void> {
  await t.test('pools with small and large nodes work together', async (t) => {
    const pools = site.agent('formats')
    const [small, old] = [await livePool(pools, 'new'), pools.get('old')]
    await sh('/', 'mkdir -p $1; cd $1/..; fallocate -l 1G image; mkfs.btrfs -q --nodiscard image', old.path)
    t.match(await old.maintain(signal), { hasSmallNodes: false })
    t.match(await small.maintain(signal), { hasSmallNodes: true })
    t.same([await nodeBytesOf(small), await nodeBytesOf(old)], [4096, 16_384])
    t.match(await sh(small.path, 'btrfs filesystem df .'), /Metadata, DUP/)
    t.notMatch(await sh(small.path, 'findmnt -no OPTIONS -T .'), /nodatasum|nodatacow|nobarrier/)

    for (const epoch of [1, 2, 3]) {
      const [from, to] = epoch === 2 ? [small, old] : [old, small]
      const [name, parent] = [`s${epoch}`, epoch === 1 ? null : `s${epoch - 1}`]
      await from.createLive(epoch, parent, signal)
      const live = `${from.path}/live`
      for (const [kind, script] of Object.entries(ENTRIES)) await sh(live, script, kind + name, '3900')
      await sh(live, 'head -c 99999 /dev/urandom >$1; cp --reflink s1 clone$1; seq 500 >inline$1', name)
      await sh(live, 'for i in $(seq 40); do ln $1 $1$(printf %0200d $i); done', name)
      await snapshot(from, name, epoch)
      await transfer(from, to, name, parent)
      const compare = 'rsync -naciHXO --delete $1/snapshots/$3/ $2/snapshots/$3/'
      t.equal(await sh('/', compare, from.path, to.path, name), '', safety('the copy is equal'))
    }

    const refusal = { code: 'POOL_SMALL_NODES', message: /more than 3,900 bytes/ }
    for (const [kind, script] of Object.entries(ENTRIES)) {
      await sh(`${old.path}/live`, `rm -f large; ${script}`, 'large', '4000')
      await snapshot(old, kind, 3)
      await t.rejects(transfer(old, small, kind, 's3'), refusal, kind)
      const place = { path: `${old.path}/snapshots/${kind}` }
      await t.rejects(
        small.copy({ direction: 'in', place, path: `live/${kind}`, isFinal: true }, signal),
        refusal,
      )
    }
    t.same((await small.contents(signal)).snapshots, ['s1', 's2', 's3'], safety('no partial copy counts'))
    for (const name of ['new', 'old']) await pools.delete(name, signal)
  })

  // A loop device with sectors of 512 bytes cannot use direct I/O on a disk with larger ones.
  for (const [sectorBytes, direct] of [
    ['512', '1'],
    ['4096', '0'],
  ] as const)
    await t.test(`each fsync flushes a disk with sectors of ${sectorBytes} bytes`, async (t) => {
      const disk = `${site.folder}/disk${sectorBytes}`
      const device = await sh(
        '/',
        'truncate -s 2G $1.disk; losetup -f --show -b $2 $1.disk',
        disk,
        sectorBytes,
      )
      await sh('/', 'trap "losetup -d $1" EXIT; mkfs.ext4 -q $1; mkdir $2; mount $1 $2', device, disk)
      const storage = new PoolStorage(`${disk}/pool`)
      await storage.format(1024 * MIB)
      await storage.mount()
      t.teardown(() => storage.unmount())
      t.equal(await sh(storage.path, 'losetup -nO DIO -j ../image'), direct)
      const flushes = async (): Promise<number> =>
        Number(await sh('/sys/block', `awk '{ print $16 }' $(basename $1)/stat`, device))
      const before = await flushes()
      await sh(storage.path, 'dd if=/dev/urandom of=file bs=8k count=20 oflag=dsync')
      t.ok((await flushes()) - before >= 20, safety('the flushes arrive'))
    })
}
