import { readdirSync } from 'node:fs'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import type { Test } from 'tap'
import type { Pool } from '../../../providers/pools/pool.ts'
import { safety } from '../../safety.ts'
import { livePool, type PoolSite, sh, signal, snapshot, transfer } from './site.ts'

/** The copies make the stream clone data from its parent and from itself. */
const CHANGE =
  'cp --reflink big big-$1; head -c 20000 /dev/urandom >new-$1; cp --reflink new-$1 same-$1; echo $1 >>log'

export async function streamScenarios(t: Test, site: PoolSite): Promise<void> {
  await site.addDisk('native', 'btrfs', '3G')
  const [plain, native] = [site.agent('plain'), site.agent('native')]
  const [a, c] = await Promise.all([livePool(plain, 'a'), livePool(native, 'c')])
  const b = await livePool(plain, 'b')
  const differences = (from: Pool, to: Pool, name: string) =>
    sh('/', 'diff -r $1/snapshots/$3 $2/snapshots/$3 || true', from.path, to.path, name)

  await t.test('only a disk that is not btrfs needs a loop file', async (t) => {
    t.match(await native.support(signal), { problem: null, isNative: true })
    t.match(await c.maintain(signal), { sizeBytes: null, pressure: 'none' })
    t.match(await a.maintain(signal), { sizeBytes: 2 ** 30, pressure: 'none' })
    t.equal(await sh(a.path, 'losetup -nO DIO -j ../image'), '1')
    t.same(await plain.list(signal), ['a', 'b'])
    for (const { path } of [a, c]) {
      t.match(await sh('/', 'findmnt -no OPTIONS $1', path), /noatime/)
      t.equal(await sh(path, 'stat -c %a:%u ..'), '700:0')
    }
  })

  await t.test('increments flow in every direction', async (t) => {
    await sh(`${a.path}/live`, 'head -c 2000000 /dev/urandom >big')
    await snapshot(a, 's1')
    await Promise.all([transfer(a, b, 's1', null), transfer(a, c, 's1', null)])
    let epoch = 1
    for (const [holder, second, third] of [
      [b, a, c],
      [c, b, a],
      [a, c, b],
    ] as const) {
      const [parent, name] = [`s${epoch}`, `s${++epoch}`]
      await holder.createLive(epoch, parent, signal)
      await sh(`${holder.path}/live`, CHANGE, name)
      await snapshot(holder, name, epoch)
      t.same(
        zstdDecompressSync(await buffer(holder.send(name, parent, signal))).toString('base64'),
        await sh(`${holder.path}/snapshots`, 'btrfs send -q -p $1 $2 | base64 -w0', parent, name),
        'the stream is that of btrfs-progs',
      )
      t.ok((await transfer(holder, second, name, parent)) < 100_000, 'to the creator of the parent')
      t.ok((await transfer(second, third, name, parent)) < 100_000, 'passed on')
      t.equal(await differences(holder, third, name), '', safety('the copy is equal'))
    }
    await a.deleteSnapshots(['s2', 'unknown'], signal)
    t.ok((await transfer(c, a, 's2', 's4')) < 100_000, 'the parent may be the newer one')
    t.equal(await differences(b, a, 's2'), '')
    await transfer(c, a, 's2', 's4')
    t.same(await a.contents(signal), { live: [1, 4], snapshots: ['s1', 's2', 's3', 's4'] })
  })

  await t.test('a broken stream leaves nothing behind', async (t) => {
    await sh(`${a.path}/live`, 'head -c 3000000 /dev/urandom >more')
    await snapshot(a, 's5', 4)
    const whole = await buffer(a.send('s5', 's4', signal))
    const receive = (bytes: Buffer, name = 's5') => b.receive(name, 's4', Readable.from([bytes]), signal)
    const failure = new Error('the cable is pulled')
    async function* failing(): AsyncGenerator<Buffer> {
      yield whole.subarray(0, 2_000_000)
      t.match(await b.maintain(signal), { pressure: 'none' }, 'other calls go on meanwhile')
      throw failure
    }
    await t.rejects(b.receive('s5', 's4', failing(), signal), failure)
    await t.rejects(receive(whole.subarray(0, 1_000_000)), { code: 'POOL_FAILED' })
    await t.rejects(receive(zstdCompressSync(zstdDecompressSync(whole).subarray(0, -10))), {
      code: 'POOL_FAILED',
    })
    await t.rejects(receive(Buffer.from(whole).fill(0, 500_000, 500_100)))
    await t.rejects(receive(whole, 'other'), { code: 'POOL_FAILED' })
    t.same((await b.contents(signal)).snapshots, ['s1', 's2', 's3', 's4'], safety('no partial copy counts'))
    await sh(b.path, 'btrfs subvolume create incoming/s5')
    await receive(whole)
    t.equal(await differences(a, b, 's5'), '')
    t.same(readdirSync(`${b.path}/incoming`), [])
  })

  await t.test('a missing or different parent asks for a full copy', async (t) => {
    await c.deleteSnapshots(['s4'], signal)
    await t.rejects(transfer(a, c, 's5', 's4'), { code: 'POOL_BAD_INCREMENT' })
    await snapshot(c, 's4', 3)
    await t.rejects(transfer(a, c, 's5', 's4'), { code: 'POOL_BAD_INCREMENT' })
    await transfer(a, c, 's5', null)
    t.equal(await differences(a, c, 's5'), '')
  })

  await t.test('a nested subvolume is refused, and does not prevent deletion', async (t) => {
    for (const pool of [a, c]) {
      await sh(pool.path, 'mkdir live-1/x; btrfs subvolume create live-1/x/inner')
      await t.rejects(snapshot(pool, 'nested'), { code: 'POOL_FAILED', message: /x\/inner/ })
    }
    await a.deleteLive(1, signal)
    t.same((await a.contents(signal)).live, [4])
  })

  await t.test('deletion ends open calls, and the helper goes with the last pool', async (t) => {
    const unread = a.send('s5', null, signal)[Symbol.asyncIterator]()
    await unread.next()
    await Promise.all([plain.delete('a', signal), plain.delete('b', signal), native.delete('c', signal)])
    await unread.return?.()
    await t.rejects(a.contents(signal), { code: 'POOL_MISSING' })
    t.equal(
      await sh(site.folder, 'btrfs subvolume list native; find plain/.pools native/.pools -mindepth 1'),
      '',
    )
    const [, next] = await Promise.all([plain.stop(), site.restart('native')])
    t.same(await next.list(signal), [])
    t.same(await site.helpers('native'), [])
  })
}
