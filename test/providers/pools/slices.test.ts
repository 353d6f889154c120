import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { PoolSlices } from '../../../providers/pools/helper/slices.ts'
import { sliceOf } from '../../../providers/pools/protocol.ts'
import { readOrEmpty } from '../../../runtime/read.ts'

const WITH_SYSTEMD = { run: { systemd: { system: {} } } }

/** A systemd that has loaded the slices of the pools `running`, and reads their drop-ins only at a reload. */
function systemdOn(host: string, ...running: string[]) {
  const isExempt = (slice: string): boolean =>
    (systemd.reloads > 0 || !running.map(sliceOf).includes(slice)) &&
    readOrEmpty(join(host, `run/systemd/system/${slice}.d/shutdown.conf`)).includes(
      '[Unit]\nDefaultDependencies=no\n',
    )
  const slices = new PoolSlices(host, async (words) => {
    if (words.includes('daemon-reload')) systemd.reloads++
    return isExempt(words.at(-1) ?? '') ? 'no\n' : 'yes\n'
  })
  const systemd = { reloads: 0, isExempt, slices }
  return systemd
}

t.test('the slice of a pool keeps the name that existing containers have', async (t) => {
  t.equal(sliceOf('shop'), 'system-constellation_8d9001d32c6a.slice')
})

t.test('a new slice is exempt from the shutdown at once, and needs no reload', async (t) => {
  const systemd = systemdOn(t.testdir(WITH_SYSTEMD))
  const done = systemd.slices.exemptFromShutdown('shop')
  t.ok(systemd.isExempt(sliceOf('shop')))
  await done
  t.equal(systemd.reloads, 0)
})

t.test('one reload exempts all slices that already have containers', async (t) => {
  const pools = ['shop', 'blog']
  const systemd = systemdOn(t.testdir(WITH_SYSTEMD), ...pools)
  await Promise.all(pools.map((pool) => systemd.slices.exemptFromShutdown(pool)))
  t.same(pools.map(sliceOf).map(systemd.isExempt), [true, true])
  t.equal(systemd.reloads, 1)
})

t.test('a host without systemd stays as it is', async (t) => {
  const host = t.testdir()
  await new PoolSlices(host, () => Promise.reject(new Error('no systemctl'))).exemptFromShutdown('shop')
  t.same(readdirSync(host), [])
})
