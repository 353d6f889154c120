/* What `--confirm-writes` promises to visitors, who come through the Traefik of each host. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { visit } from '../../visitor.ts'
import { type Ledger, ledgerFile, ON_THE_PAIR, type Put, withLedger } from './ledger.ts'

/** The lease of a lost holder has long ended by then, and the standby's copy is not yet too old for a takeover without the option. */
const NO_TAKEOVER_MS = 25_000

function through({ host }: Server): Put {
  return async (path) => {
    const { status } = await httpRequest(`http://${host.address}/files${path}`, {
      ...{ method: 'PUT', body: path, headers: { host: 'shop.test' } },
      ...{ timeoutMs: 25_000, bytesMax: 1 << 20, connection: { agent: false } },
    })
    if (status !== 200) throw new Error(`${host.name} answers ${status}`)
  }
}

function withConfirmingLedger(scene: (ledger: Ledger, world: World) => Promise<void>): Promise<World> {
  const labels = ['enable=true', 'http.routers.db.rule=Host(`shop.test`)'].map((label) => `traefik.${label}`)
  const play = async (ledger: Ledger, world: World): Promise<void> => {
    await ledger.deploy(ledgerFile(1, { labels }), `${ON_THE_PAIR} --confirm-writes`)
    await ledger.armed()
    for (const server of ledger.servers)
      await until(async () => (await visit(server, 'shop.test/')) === '200 1')
    await scene(ledger, world)
  }
  return withLedger(play, ['--traefik'])
}

t.test('a confirmed write is on the standby when its answer arrives, and outlives a power cut', async (t) => {
  await withConfirmingLedger(async (ledger) => {
    const [n1, n2, n3] = ledger.servers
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
