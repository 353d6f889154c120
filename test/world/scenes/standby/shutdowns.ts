/* Hosts shut down in order, one at a time and all together. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { foundCluster, type Server } from '../../cluster.ts'
import { said } from '../../operator.ts'
import { simulate } from '../../simulate.ts'
import { withArmedLedger } from './ledger.ts'

type Role = 'holder' | 'standby' | 'third'

/** After how many seconds each host is told to power off, as by an uninterruptible power supply, and the order of the boots. */
const CASES: readonly { readonly off: Record<Role, number>; readonly boots: readonly Role[] }[] = [
  { off: { holder: 0, standby: 0, third: 0 }, boots: ['standby', 'third', 'holder'] },
  { off: { third: 0, standby: 3, holder: 12 }, boots: ['holder', 'standby', 'third'] },
  { off: { holder: 0, third: 2, standby: 4 }, boots: ['third', 'holder', 'standby'] },
  { off: { holder: 0, standby: 0, third: 0 }, boots: ['holder', 'third', 'standby'] },
  { off: { holder: 0, third: 5, standby: 10 }, boots: ['standby', 'holder', 'third'] },
  { off: { standby: 0, holder: 3, third: 6 }, boots: ['third', 'standby', 'holder'] },
]

async function powerOff({ host }: Server): Promise<void> {
  await host.must(['systemctl', 'poweroff'])
  await until(() => !host.isOn, { within: 120_000 })
}

async function roles(server: Server): Promise<string> {
  const nodes = await server.api<{ role: string; cordoned: boolean }[]>('nodes')
  return nodes.map(({ role, cordoned }) => (cordoned ? 'drained' : role)).join()
}

t.test('all hosts power off and boot in any order, and the project returns without a command', async (t) => {
  await withArmedLedger(async (ledger) => {
    const [third] = ledger.servers
    for (const { off, boots } of CASES) {
      const [holder, standby] = await ledger.armed()
      const servers = { holder, standby, third }
      const isAtOnce = Object.values(off).every((delay) => delay === 0)
      await ledger.whileWriting(async () => {
        await Promise.all(boots.map((role) => sleep(off[role] * 1000).then(() => powerOff(servers[role]))))
        for (const role of boots) {
          if (isAtOnce && role === 'holder' && role === boots.at(-1))
            await ledger.until(({ standby }) => standby?.state === 'waiting')
          servers[role].host.boot()
          await sleep(5000)
        }
      })
      const [successor] = await ledger.armed()
      if (isAtOnce) t.equal(successor.name, holder.name, 'hosts that go down together move nothing')
      t.strictSame(
        [await ledger.takeLost(), await ledger.snapshotIds('unsent')],
        [[], []],
        safety('no write is lost'),
      )
      if (!t.passing()) return
      await until(async () => !(await roles(third)).includes('drained'), { why: 'no host stays drained' })
    }
  })
})

t.test('the vote of two hosts moves to the one that stays', async (t) => {
  await simulate(async (world) => {
    const [n1, n2] = await foundCluster(world, { hosts: 2 })
    const areBack = () =>
      until(async () => (await roles(n1)) === 'learner,leader', { within: 60_000, why: () => roles(n1) })
    t.match(
      await said(n1, '__hand-over', { user: { uid: 1000, gid: 1000 } }),
      /sudo.*exit 1$/,
      'only root may ask',
    )
    await powerOff(n1)
    if (!t.match(await said(n2, 'kv put a b'), /exit 0$/, 'the host that stays can write')) return
    n2.host.powerOff()
    n1.host.boot()
    const checks = await until(async () => JSON.parse((await n1.ask('/v1/health/node/n1?stale')).text), {
      within: 60_000,
    })
    t.match(checks, [{ CheckID: 'serfHealth' }], 'a host that boots without a quorum receives traffic')
    n2.host.boot()
    await areBack()
    await Promise.all([n1, n2].map(powerOff))
    for (const { host } of [n1, n2]) host.boot()
    await areBack()
  })
})
