/* Orderly stops of a holder, and projects that mount its data. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { systemctl } from '../../operator.ts'
import { app, Project } from '../../project.ts'
import { withArmedLedger } from './ledger.ts'

t.test('a stopped agent hands over, and after a reboot a pool returns to its borrower', async (t) => {
  await withArmedLedger(async (ledger) => {
    const [, n2, n3] = ledger.servers
    await ledger.whileWriting(async () => {
      await systemctl(n2, 'stop')
      await ledger.runsOn(n3)
    })
    t.strictSame(await ledger.takeLost(), [], safety('a stop of the agent loses no row'))
    await systemctl(n2, 'start')
    await ledger.armed()

    const reader = new Project(ledger.servers, 'reader')
    const volumes = { data: { name: 'shop_data', external: true } }
    await reader.deploy({ services: { web: app(1, { volumes: ['data:/volume:ro'] }) }, volumes }, '--on n3')
    await n3.host.run(['systemctl', 'poweroff'])
    await until(() => !n3.host.isOn, { within: 600_000 })
    await ledger.runsOn(n2)
    const row = await ledger.addRow()
    n3.host.boot()
    await until(() => reader.running().length > 0, { within: 180_000, why: 'the borrower runs again' })
    await ledger.runsOn(n3)
    t.strictSame(await ledger.takeLost(), [], safety(`${row.path} has come along`))
  })
})
