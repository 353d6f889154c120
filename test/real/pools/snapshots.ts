import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { livePool, type PoolSite, sh, signal, snapshot } from './site.ts'

/** Changes the first byte of a file through one mapping for each line of its input, and never syncs. */
const MAPPER = `import mmap, sys
file = open(sys.argv[1], 'r+b'); view = mmap.mmap(file.fileno(), 0)
for line in sys.stdin: view[0] = ord(line[0]); print(flush=True)`
/** Stores an upload, and then notes its name. */
const UPLOADER =
  'cd /data; i=0; while :; do i=$((i+1)); echo $i >upload-$i; echo $i >>names; usleep 500; done'
const SNAPSHOT_IOCTL = '0x50009417'
const TICKER = 'while :; do echo >>/out/ticks; usleep 10000; done'

/** Returns a function that writes a letter to the start of a file through mmap. */
export function mapFile(t: Test, path: string): (letter: string) => Promise<unknown> {
  const mapper = spawn('python3', ['-c', MAPPER, path])
  t.teardown(() => Promise.all([once(mapper, 'exit'), mapper.stdin.end()]))
  return (letter) => {
    mapper.stdin.write(`${letter}\n`)
    return once(mapper.stdout, 'data')
  }
}

export async function snapshotScenarios(t: Test, site: PoolSite): Promise<void> {
  const { real, folder } = site
  const pools = site.agent('holder')
  const pool = await livePool(pools, 'shop')
  const live = `${pool.path}/live`

  await t.test('every write counts as a change, and an idle round writes nothing', async (t) => {
    await sh(live, 'touch file; chattr +C file; head -c 8192 /dev/zero >>file')
    const map = mapFile(t, `${live}/file`)
    const inPlace = (letter: string) => sh(live, 'printf $1 | dd of=file conv=notrunc', letter)
    let last = 'missing'
    for (const [letter, write] of [
      ['a', map],
      ['b', map],
      ['c', inPlace],
    ] as const) {
      await write(letter)
      t.equal(await snapshot(pool, letter, 1, last), 0, safety('the write is noticed'))
      t.equal(await sh(pool.path, 'head -c1 snapshots/$1/file', letter), letter)
      last = letter
    }
    t.equal(await snapshot(pool, 'idle', 1, last), null)
    const written = () =>
      sh(
        live,
        `cat file >/dev/null; awk '{ print $7 }' /sys/block/$(basename $(findmnt -no SOURCE $1))/stat`,
        pool.path,
      )
    const before = await written()
    t.equal(await snapshot(pool, 'idle', 1, last), null)
    await pool.maintain(signal)
    t.equal(await written(), before)
    t.equal(await snapshot(pool, 'd', 1, 'a'), 0, 'an older snapshot differs')
  })

  await t.test('writers are frozen, and a paused one stays paused', async (t) => {
    await pool.createFolder('live/data', signal)
    const DriverOpts = { type: 'none', o: 'bind', device: `${live}/data` }
    await real.ask('POST /volumes/create', { Name: 'data', DriverOpts })
    await Promise.all([
      site.run('volume', UPLOADER, ['data:/data']),
      site.run('bind', TICKER, [`${live}/data:/out`]),
      site.run('onlooker', 'sleep 999', [`${live}/data:/data:ro`, `${folder}/holder:/above`]),
    ])
    t.same(await pool.writers(signal), ['bind', 'volume'])
    await real.ask('POST /containers/bind/pause')
    const ticks = await sh(live, 'wc -c <data/ticks')
    for (const name of ['f1', 'f2', 'f3', 'f4']) {
      t.ok(
        await snapshot(pool, name, 1, `f${Number(name[1]) - 1}`, name < 'f3' ? undefined : 'awaited'),
        'there is a pause',
      )
      const lacking = 'for i in $(tail -n 200 names); do test -s upload-$i || echo $i; done'
      t.equal(
        await sh(`${pool.path}/snapshots/${name}/data`, lacking),
        '',
        safety('each noted upload is whole'),
      )
    }
    t.equal(await sh(live, 'wc -c <data/ticks'), ticks)
    await site.remove('volume', 'bind', 'onlooker')
  })

  const ticks = () => readFileSync(`${folder}/out/ticks`).length
  /** Starts a snapshot that hangs while the container is frozen, runs `meanwhile`, and returns the outcome of the snapshot. */
  const stuck = async (name: string, meanwhile: () => Promise<void>): Promise<unknown> => {
    await snapshot(pool, 'd')
    const pid = await helperPid()
    await sh('/', 'fsfreeze --freeze $1', pool.path)
    const outcome = snapshot(pool, name, 1, null, 'awaited').catch((error) => error)
    try {
      await until(() => sh('/', 'grep -s " $1 " /proc/$2/task/*/syscall', SNAPSHOT_IOCTL, `${pid}`), {
        why: 'the snapshot hangs',
      })
      await meanwhile()
    } finally {
      await sh('/', 'fsfreeze --unfreeze $1', pool.path)
    }
    return outcome
  }
  const thawed = async (): Promise<void> => {
    const before = ticks()
    await until(() => ticks() > before, { within: 2500, why: 'the container is thawed' })
  }
  const helperPid = async (): Promise<number> =>
    ((await real.ask(`GET /containers/${await site.helpers('holder')}/json`)) as { State: { Pid: number } })
      .State.Pid

  await t.test('a snapshot is repeated if a container starts meanwhile', async (t) => {
    await site.run('late', 'true', [`${live}/data:/data`])
    await real.ask('POST /containers/late/wait')
    await snapshot(pool, 'known', 1, null, 'awaited')
    const idOf = async (name: string) =>
      Number(await sh(pool.path, 'btrfs inspect-internal rootid snapshots/$1', name))
    const outcome = await stuck(
      'restarted',
      async () => void (await real.ask('POST /containers/late/restart?t=0')),
    )
    t.type(outcome, 'number')
    t.equal((await idOf('restarted')) - (await idOf('known')), 2, 'the first draft is discarded')
    await site.remove('late')
  })

  await site.run('labelled', TICKER, [`${folder}/out:/out`], { Labels: { project: 'shop' } })
  await t.test('containers are thawed although the helper hangs or is killed', async (t) => {
    const pid = await helperPid()
    const hung = await stuck('hung', async () => {
      const before = ticks()
      await sh('/', 'kill -STOP $1; sleep 0.2', `${pid}`)
      t.equal(ticks(), before, 'the label is enough to be frozen')
      await thawed().finally(() => process.kill(pid, 'SIGCONT'))
    })
    t.match(hung, { code: 'POOL_DISCARDED', message: /2 s/ })
    let removal: Promise<void> | undefined
    const killed = await stuck('killed', async () => {
      removal = site.remove(...(await site.helpers('holder')))
      await thawed()
    })
    await removal
    t.match(killed, { code: 'POOL_AWAY' })
    t.ok(await snapshot(pool, 'later'))
    t.notMatch(await sh(pool.path, 'ls snapshots'), /hung|killed/, safety('the late snapshots are discarded'))
  })

  await t.test('a host that needs more than two seconds gets its third snapshot', async (t) => {
    for (const name of ['slow1', 'slow2'])
      t.match(await stuck(name, () => sleep(2000)), { code: 'POOL_DISCARDED', message: /over 2 s/ })
    t.ok(Number(await stuck('slow3', () => sleep(2000))) >= 2000)
  })
  await site.remove('labelled')
  await pools.delete('shop', signal)
}
