import { readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { readOrEmpty } from '../../../runtime/read.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { livePool, type PoolSite, SOURCES, sh, signal, snapshot } from './site.ts'

/** Appends the numbers from 0 on to a file that it keeps open, and ends at the first error. */
const WRITER = 'set -e; exec >>/data/numbers; i=0; while :; do echo $i; i=$((i+1)); sleep 0.02; done'

export async function upgradeScenario(t: Test, site: PoolSite): Promise<void> {
  await t.test('an upgrade replaces the helper while a container writes to a mounted pool', async (t) => {
    const { path } = await livePool(site.agent('upgraded'), 'shop')
    const numbersIn = (subvolume: string): string[] =>
      readOrEmpty(`${path}/${subvolume}/data/numbers`).split('\n').slice(0, -1)
    const writesMore = (): Promise<unknown> => {
      const count = numbersIn('live').length
      return until(() => numbersIn('live').length > count, { why: 'the container writes' })
    }
    const mounts = (): string[] =>
      readFileSync('/proc/self/mountinfo', 'utf8')
        .split('\n')
        .filter((row) => row.includes(` ${path} `))
    await site.run('counter', WRITER, [`${path}/live/data:/data`])
    await writesMore()
    const [helpers, mounted, writer] = [
      await site.helpers('upgraded'),
      mounts(),
      await site.real.stateOf('counter'),
    ]
    t.equal(mounted.length, 1)

    // A program at another path changes the helper's definition, as an upgrade does.
    const release = join(site.folder, 'next-release')
    symlinkSync(SOURCES, release)
    const pools = await site.restart('upgraded', 'state', release)
    t.match(await pools.get('shop').contents(signal), { live: [1] })
    const successors = await site.helpers('upgraded')
    t.equal(successors.length, 1)
    t.notSame(successors, helpers, 'the helper is a new one')
    t.same(mounts(), mounted, safety('the pool has kept its mount'))
    t.equal(await sh(path, 'losetup -j ../image | wc -l'), '1', safety('the image has one loop device'))
    await writesMore()

    const written = numbersIn('live').length
    await snapshot(pools.get('shop'), 'after')
    const saved = numbersIn('snapshots/after')
    t.ok(saved.length >= written, 'a snapshot by the new helper has the latest writes')
    t.same(
      saved,
      saved.map((_, index) => String(index)),
      safety('no write is missing'),
    )
    await writesMore()
    t.same(await site.real.stateOf('counter'), writer, 'the container was never restarted')
    await site.remove('counter')
    await pools.delete('shop', signal)
    t.same(mounts(), [], 'the new helper can unmount what the old one has mounted')
    await pools.stop()
  })
}
