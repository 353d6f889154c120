/* A project comes from plain Compose, and goes back to it. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { mend, systemctl } from '../../operator.ts'
import { APP } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { ledgerFile, ON_THE_PAIR, POOLS, withLedger } from './ledger.ts'

const FILE = ledgerFile(1, { environment: { STOP_MS: 2000 } })

t.test('`release` hands all rows to plain Compose on a host that never had the folder', async (t) => {
  await withLedger(async (ledger) => {
    const [n1, n2, n3] = ledger.servers
    ledger.server = n2
    ledger.write(FILE)
    await dockerOf(n2.host).ask(`POST /images/create?fromImage=${APP}`)
    await n2.host.must(['docker-compose', 'up', '-d'], { cwd: ledger.folder })
    await ledger.whileWriting(() => ledger.deploy(FILE, ON_THE_PAIR))
    t.strictSame(await ledger.takeLost(), [], safety('the way into a pool loses no row'))
    await ledger.armed()

    ledger.server = n1
    await ledger.addRow()
    n2.host.powerOff()
    await ledger.runsOn(n3)
    await ledger.takeLost()
    await mend(ledger.servers)
    await ledger.armed()

    await ledger.whileWriting(async () => {
      const { result, node, folder } = JSON.parse(await n1.must('projects release shop --yes --json'))
      t.strictSame([result, node, ledger.running()], ['done', 'n3', []])
      t.notOk(
        n3.host.files.list(POOLS).some(([name]) => name.startsWith('shop')),
        'its pool is gone',
      )
      await systemctl(n3, 'disable')
      n3.host.powerOff()()
      await until(() => n3.host.must(['docker-compose', 'up', '-d'], { cwd: folder }))
    })
    t.strictSame(
      [ledger.running(), await ledger.takeLost()],
      [['n3 db plain'], []],
      safety('Compose has every row'),
    )

    await n2.host.run(['docker-compose', 'up', '-d'], { cwd: ledger.folder })
    t.strictSame(ledger.running(), ['n3 db plain'], safety('the former host does not start on stale data'))
  })
})
