import t from 'tap'
import { IngressCheck } from '../../../../agent/features/load-balancer/ingress-check.ts'
import type { HealthCheck } from '../../../../discovery/catalog/types.ts'
import { type Probe, probeTarget } from '../../../../discovery/health/probes/prober.ts'
import { silent } from '../../../consensus/cluster.ts'

type Registered = Record<string, Pick<HealthCheck, 'status' | 'serviceId'>>

/** A function that checks once, while these targets answer, and answers the problem. */
function checking(checks: string[] | null, registered: Registered = {}) {
  let open: readonly string[] = []
  const probe: Probe = async (kind) => ({
    status: open.includes(probeTarget(kind)) ? 'passing' : 'critical',
    output: 'refused',
  })
  const ingress = new IngressCheck(checks, {
    probe,
    registered: () => new Map(Object.entries(registered)),
    log: silent,
  })
  return async (...targets: string[]): Promise<string | null> => {
    open = targets
    await ingress.check()
    return ingress.problem
  }
}

t.test('one port of Traefik is enough, but every named check must pass', async (t) => {
  t.equal(await checking(null)('127.0.0.1:443'), null)
  t.match(await checking(null)(), 'nothing answers on 127.0.0.1:80 or 127.0.0.1:443')
  const named = ['h:1', 'http://me:secret@h:2/ping?secret']
  t.equal(await checking(named)('h:1', 'h:2'), null)
  t.equal(await checking(named)('h:1'), 'http://h:2 does not answer with 2xx')
})

t.test("a service's check counts if it is named, a node's check always", async (t) => {
  const web: Registered = { web: { status: 'critical', serviceId: 'web' } }
  t.equal(await checking([], web)(), null)
  t.equal(await checking(['check:web'], web)(), 'check:web is critical')
  t.equal(await checking(['check:wbe'], web)(), 'check:wbe is not registered')
  t.match(await checking([], { disk: { status: 'critical', serviceId: '' } })(), 'disk is critical')
})

t.test('only three results in a row change the verdict', async (t) => {
  const check = checking(['h:1'])
  let verdicts = ''
  for (const result of '+--+---++-+++')
    verdicts += (await check(result === '+' ? 'h:1' : '')) === null ? '+' : '-'
  t.equal(verdicts, '++++++------+')
})
