/* ufw closes the ports for visitors on the host that has the address. */
import { until } from '../../until.ts'
import { cost, FEW_FAIL, figure, type Row, timed } from '../row.ts'
import { named } from './faults.ts'

export const FIREWALL: Row = {
  name: 'firewall',
  what: "the holder's ufw closes ports 80 and 443",
  target: {
    text: 'the address leaves within 15 s; status names it',
    isMet: (ours) => figure(ours, 'spanMs') <= 15_000,
    isSane: FEW_FAIL.isSane,
  },
  causes: ['entry-closed'],
  isOnce: true,
  isFor: ({ access }) => access !== undefined,
  short: 'tunnels',
  async play(lab) {
    const host = lab.firewalled
    const [witness] = lab.others(host)
    await host.must(`constellation leases move lb_leader ${host.name}`)
    await until(async () => (await lab.holder()) === host, { why: `${host.name} has the address` })
    await lab.whole()
    let namedMs = Number.NaN
    try {
      const figures = await cost(lab, async () => {
        await host.must('ufw delete allow 80/tcp; ufw delete allow 443/tcp')
        namedMs = await timed(() => named(witness, ['entry-closed'], host))
        await lab.visitor.served(1000)
      })
      const { err } = await witness.run(`constellation leases move lb_leader ${host.name}`)
      if (!/firewall of n2 keeps visitors out/.test(err)) throw new Error(`the address may go back: ${err}`)
      const warned = await host.must('constellation setup')
      if (!/ufw is active, and has no rule for TCP 80 and 443 .*--open-ports/.test(warned))
        throw new Error(`setup does not name the ports: ${warned}`)
      return { ...figures, namedMs }
    } finally {
      await host.must('constellation setup --open-ports')
    }
  },
}
