// @long
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LACKS_GIT, LACKS_SSHD } from '../../../../real/files/git-server.ts'
import { safety } from '../../../../safety.ts'
import { mountSmallDisk } from '../../../../small-disk.ts'
import { until } from '../../../../until.ts'
import { filesBelow, originOf, processesIn, sceneOf } from './scene.ts'

const failed = (message: RegExp) => ({ code: 'SRC_FAILED', message })
const bytesIn = (folder: string) => filesBelow(folder).reduce((sum, path) => sum + statSync(path).size, 0)

for (const protocol of ['HTTP', 'ssh']) {
  const skip = protocol === 'ssh' ? LACKS_SSHD : LACKS_GIT
  t.test(`a server that breaks off or falls silent, over ${protocol}`, { skip }, async (t) => {
    const { site, fetch, overHttp, overSsh, folder, runtime } = sceneOf(t)
    site.commit({ old: randomBytes(2_000_000) })
    const ssh = protocol === 'ssh' ? await overSsh() : null
    const server = ssh ?? (await overHttp())
    const origin = originOf(server.url('site'), { hostKeys: ssh ? [ssh.hostKey] : [] })
    const login = ssh ? { secret: ssh.privateKey } : {}
    await fetch(origin, login)
    const commit = site.commit({ new: randomBytes(600_000) })

    server.fault = { kind: 'cut', afterBytes: 300_000 }
    await t.rejects(
      fetch(origin, login),
      failed(/^the fetch from "127.0.0.1" broke off/),
      safety('a cut is no tree'),
    )

    server.fault = { kind: 'stall', afterBytes: 300_000 }
    server.sentBytes = 0
    const lease = new AbortController()
    const stalled = fetch(origin, { ...login, signal: lease.signal })
    await until(() => server.sentBytes > 300_000)
    t.ok(processesIn(runtime).length >= 2, 'git has started others')
    lease.abort(new Error('the lease has ended'))
    await t.rejects(stalled, { message: 'the lease has ended' })
    await until(() => processesIn(runtime).length === 0 && server.connections() === 0)
    t.ok(bytesIn(folder) < 2_100_000, 'no part of a pack is left')

    server.fault = { kind: 'stall', afterBytes: 10 }
    const impatient = (stallMs: number, totalMs: number) =>
      fetch(origin, { ...login, patience: { stallMs, totalMs } })
    await t.rejects(impatient(200, 60_000), failed(/no progress for 0.2 s/))
    await t.rejects(impatient(60_000, 200), failed(/not ended within 0.2 s/))

    server.fault = null
    server.sentBytes = 0
    t.has(await fetch(origin, login), { commit })
    t.ok(server.sentBytes < 700_000, `the cache has lasted: ${server.sentBytes} bytes`)
    await server.stop()
    await t.rejects(fetch(origin, login), failed(/cannot be reached/))
  })
}

t.test('a cache that is damaged or was in use is begun anew', { skip: LACKS_GIT }, async (t) => {
  const { site, fetch, overHttp, folder, known } = sceneOf(t)
  const large = randomBytes(200_000)
  site.commit({ large })
  const origin = originOf((await overHttp()).url('site'))
  await fetch(origin)
  const cache = join(folder, 'cache.git')
  const changePacks = (change: (pack: Buffer) => Buffer) => {
    for (const path of filesBelow(cache).filter((path) => path.endsWith('.pack'))) {
      chmodSync(path, 0o600)
      writeFileSync(path, change(readFileSync(path)))
    }
  }
  const damages: Record<string, () => void> = {
    'a kill during a fetch': () => renameSync(cache, join(folder, 'in-use.git')),
    'a stale lock': () => writeFileSync(join(cache, 'shallow.lock'), ''),
    'an empty HEAD': () => writeFileSync(join(cache, 'HEAD'), ''),
    'a garbled list of shallow commits': () => writeFileSync(join(cache, 'shallow'), 'garbage'),
    'a cut pack': () => changePacks((pack) => pack.subarray(0, 100)),
  }
  for (const [what, damage] of Object.entries(damages)) {
    damage()
    const commit = site.commit({ what })
    t.has(await fetch(origin), { commit, files: { what } }, what)
    t.strictSame(readdirSync(folder), ['cache.git'])
  }

  changePacks((pack) => (pack.length > large.length ? pack.fill(0, 100_000, 100_010) : pack))
  known.clear()
  await t.rejects(fetch(origin), failed(/next fetch begins anew/), safety('a damaged blob is no file'))
  t.ok((await fetch(origin))?.files.large === large.toString('latin1'))
})

t.test('the download and the cache are bounded', { skip: LACKS_GIT }, async (t) => {
  const { site, fetch, overHttp, folder } = sceneOf(t)
  site.commit({ 'public/a': '1', outside: randomBytes(3_000_000) })
  const server = await overHttp()
  const origin = originOf(server.url('site'), { path: 'public' })
  // It never ends, so only a look at the disk during the download can refuse it.
  server.fault = { kind: 'stall', afterBytes: 2_000_000 }
  const tooLarge = { code: 'SRC_REFUSED', message: /more than 1 MiB to download.*files.size_max_mb/ }
  await t.rejects(fetch(origin, { bytesMax: 2 ** 20 }), tooLarge)
  server.fault = null
  await t.rejects(fetch(origin, { bytesMax: 2 ** 20 }), tooLarge)
  t.equal(bytesIn(folder), 0)

  await fetch(origin)
  t.ok(bytesIn(folder) > 3_000_000)
  for (let i = 0; i < 99; i++) writeFileSync(join(folder, `cache.git/objects/pack/${i}.pack`), '')
  const commit = site.commit({ 'public/a': '2' })
  t.has(await fetch(origin), { commit })
  t.equal(bytesIn(folder), 0, 'a cache with more than 100 packs is not kept')

  await fetch(origin)
  for (let i = 0; i < 3; i++) {
    const pack = join(folder, `cache.git/objects/pack/${i}.pack`)
    writeFileSync(pack, '')
    truncateSync(pack, 40 * 2 ** 20)
  }
  await fetch(origin)
  t.equal(bytesIn(folder), 0, 'nor is one that holds three times its largest download')
})

t.test('a full disk is named', { skip: LACKS_GIT }, async (t) => {
  const disk = mountSmallDisk(1)
  if (typeof disk === 'string') return t.pass('no disk', { skip: disk })
  t.teardown(disk.remove)
  const { site, fetch, overHttp } = sceneOf(t)
  site.commit({ large: randomBytes(2_000_000) })
  const origin = originOf((await overHttp()).url('site'))
  await t.rejects(fetch(origin, { folder: disk.path }), failed(/disk of data_dir is full/))
  const commit = site.commit({ large: null, small: '1' })
  t.has(await fetch(origin, { folder: disk.path }), { commit })
})
