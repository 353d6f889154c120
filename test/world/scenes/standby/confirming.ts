/* A ledger with `--confirm-writes`, whose rows come through the Traefik of a host. */

import { httpRequest } from '../../../../runtime/http-request.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { visit } from '../../visitor.ts'
import { type Ledger, ledgerFile, ON_THE_PAIR, type Put, withLedger } from './ledger.ts'

/** The file of a ledger that answers at `shop.test`. */
export const ROUTED_LEDGER = ledgerFile(1, {
  labels: ['traefik.enable=true', 'traefik.http.routers.db.rule=Host(`shop.test`)'],
})

/** Stores rows as a visitor of this host does. */
export function through({ host }: Server): Put {
  return async (path) => {
    const { status } = await httpRequest(`http://${host.address}/files${path}`, {
      ...{ method: 'PUT', body: path, headers: { host: 'shop.test' } },
      ...{ timeoutMs: 25_000, bytesMax: 1 << 20, connection: { agent: false } },
    })
    if (status !== 200) throw new Error(`${host.name} answers ${status}`)
  }
}

/** Plays a scene with such a ledger, which is armed on n2 and n3. */
export function withConfirmingLedger(scene: (ledger: Ledger, world: World) => Promise<void>): Promise<World> {
  const play = async (ledger: Ledger, world: World): Promise<void> => {
    await ledger.deploy(ROUTED_LEDGER, `${ON_THE_PAIR} --confirm-writes`)
    await ledger.armed()
    for (const server of ledger.servers)
      await until(async () => (await visit(server, 'shop.test/')) === '200 1')
    await scene(ledger, world)
  }
  return withLedger(play, ['--traefik'])
}
