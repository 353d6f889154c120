/* What `--confirm-writes` promises to visitors, who come through the Traefik of each host. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { mend, said } from '../../operator.ts'
import type { ComposeFile } from '../../project.ts'
import { ROUTED_LEDGER, through, withConfirmingLedger } from './confirming.ts'

/** The lease of a lost holder has long ended by then, and the standby's copy is not yet too old for a takeover without the option. */
const NO_TAKEOVER_MS = 25_000

t.test('a confirmed write is on the standby when its answer arrives, and outlives a power cut', async (t) => {
  await withConfirmingLedger(async (ledger) => {
    const [n1, n2, n3] = ledger.servers
    const unasked = (file: ComposeFile): Promise<string> => {
      ledger.write(file)
      return said(n1, `deploy ${ledger.folder}`)
    }
    const { services, volumes } = ROUTED_LEDGER
    const published = await unasked({ services: { db: { ...services.db, ports: ['8080:80'] } }, volumes })
    if (!t.match(published, /--yes.*Loses: .*published port/, 'a port around the gate needs a confirmation'))
      return
    const without = await unasked({ services, volumes, 'x-constellation': { deploy: { standby: 'n3' } } })
    if (!t.match(without, /--yes.*Loses: .*no longer confirmed/, 'the end of confirmed writes needs one'))
      return
    for (const server of ledger.servers)
      t.ok(
        ledger.isCopied(n3, [await ledger.addRow(through(server))]),
        safety('the standby has an answered write'),
      )
    await ledger.whileWriting(async () => {
      await ledger.addRow(through(n1))
      n2.host.powerOff()
      await ledger.runsOn(n3)
    }, through(n1))
    t.strictSame(await ledger.takeLost(), [], safety('no confirmed write is lost'))
  })
})

t.test('writes go on without the standby, which then does not take over', async (t) => {
  await withConfirmingLedger(async (ledger, { network }) => {
    const [n1, n2, n3] = ledger.servers
    // A standby that has booted would not take over in any case.
    const reconnect = network.cut([n3.host])
    await ledger.addRow(through(n1))
    n2.host.powerOff()
    reconnect()
    await sleep(NO_TAKEOVER_MS)
    t.strictSame(ledger.running(), [], safety('a standby that lacks an answered write starts nothing'))
    await ledger.until(({ standby }) => standby?.state === 'waiting')
    n2.host.boot()
    await ledger.runsOn(n2)
    t.strictSame(await ledger.takeLost(), [], safety('no answered write is lost'))
  })
})

t.test(
  'a holder confirms no write on its own, and its last answer outlives a power cut of both',
  async (t) => {
    await withConfirmingLedger(async (ledger, { network }) => {
      const [n1, n2, n3] = ledger.servers
      network.cut([n2.host])
      const refusal = t.rejects(
        through(n2)('/volume/alone'),
        safety('without a quorum and a standby, no write is acknowledged'),
      )
      await until(async () => (await ledger.load('db', '/volume/alone')) !== null, {
        why: 'the application stores the write',
      })
      await refusal
      await mend(ledger.servers)

      const [holder, standby] = await ledger.armed()
      await until(() => ledger.addRow(through(n1)))
      for (const { host } of [n2, n3]) host.powerOff()
      standby.host.boot()
      await until(() => n1.must('projects takeover shop --yes'), { within: 120_000 })
      await ledger.runsOn(standby)
      t.strictSame(await ledger.takeLost(), [], safety(`the write that ${holder.name} has answered is there`))
    })
  },
)
