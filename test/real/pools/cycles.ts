import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import type { Test } from 'tap'
import { DockerEngine } from '../../../providers/docker/engine/docker-engine.ts'
import type { RoundKind } from '../../../providers/pools/pool.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { livePool, type PoolSite, sh, signal, snapshot } from './site.ts'
import { mapFile } from './snapshots.ts'

/** The shortcuts of regular rounds and of those for which answers wait. */
export async function cycleScenarios(t: Test, site: PoolSite): Promise<void> {
  const pools = site.agent('holder')
  const pool = await livePool(pools, 'cycles')
  const live = `${pool.path}/live`
  let count = 0
  /** Takes a round, and returns its pause; null if it has found no change. */
  const take = async (round: RoundKind): Promise<number | null> => {
    const pauseMs = await snapshot(pool, `${count + 1}`, 1, `${count}`, round)
    if (pauseMs !== null) count++
    return pauseMs
  }
  const saved = (file: string): string => readFileSync(`${pool.path}/snapshots/${count}/${file}`, 'latin1')

  for (const round of ['regular', 'awaited'] as const)
    await t.test(`${round} rounds miss no kind of write after a rest`, async (t) => {
      await sh(live, 'touch nocow; chattr +C nocow; for f in nocow cow; do head -c 8192 /dev/zero >$f; done')
      for (const file of ['cow', 'nocow']) {
        const path = `${live}/${file}`
        const map = mapFile(t, path)
        const dd = (flags: string) => (letter: string) =>
          sh(live, `printf $1 | dd of=${file} bs=4096 conv=notrunc,sync ${flags}`, letter)
        const unsynced = (letter: string) => writeFileSync(path, letter, { flag: 'r+' })
        for (const [index, write] of [map, map, unsynced, dd('oflag=direct'), dd('oflag=sync')].entries()) {
          await take(round)
          t.same([await take(round), await take(round)], [null, null])
          await write(`${index}`)
          await take(round)
          t.equal(saved(file)[0], `${index}`, safety('the snapshot has the write'))
        }
      }
      for (const script of [
        'chmod 600 cow',
        'touch cow',
        'mkdir x',
        'mv x y',
        'rmdir y',
        ': >cow',
        'rm *cow',
      ]) {
        await until(async () => (await take(round)) === null)
        await sh(live, script)
        t.equal(await take(round), 0, safety(`"${script}" is a change`))
      }
    })

  await t.test('awaited rounds ask the engine only after containers have changed', async (t) => {
    const calls = t.capture(DockerEngine.prototype, 'use', DockerEngine.prototype.use)
    const write = (): Promise<number | null> => {
      appendFileSync(`${live}/log`, 'x')
      return take('awaited')
    }
    // Any new control group of this machine counts as a change.
    const settled = () =>
      until(() => write().then(() => calls().length === 0), { why: 'the engine is not asked' })
    await settled()
    await site.run('newcomer', 'sleep 999', [`${live}/data:/data`])
    t.ok(await write(), safety('a new container is frozen'))
    await settled()
    await site.real.ask('POST /containers/newcomer/pause')
    t.equal(await write(), 0)
    await site.real.ask('POST /containers/newcomer/unpause')
    t.ok(await write(), safety('and again after a pause'))
    await site.remove('newcomer')
  })

  await t.test('the writes to the disk are counted', async (t) => {
    const before = Number((await pool.maintain(signal)).writtenBytes)
    writeFileSync(`${live}/big`, Buffer.alloc(8e6, 1))
    await take('awaited')
    const bytes = Number((await pool.maintain(signal)).writtenBytes) - before
    t.ok(bytes > 8e6 && bytes < 12e6, `${bytes} bytes`)
  })

  await t.test('a read-only pool proves nothing to those who wait', async (t) => {
    await sh('/', 'mount -o remount,ro $1', pool.path)
    await t.rejects(take('awaited'), /read-only/)
    t.equal(await pools.faultOf('cycles', signal), 'has become read-only')
  })
  await pools.delete('cycles', signal)
}
