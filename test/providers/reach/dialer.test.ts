import dns from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { LOOPBACK_RANGE, parseRange } from '../../../providers/reach/addresses.ts'
import { CopyDialer } from '../../../providers/reach/dialer.ts'
import { FakeTimers } from '../../fake-timers.ts'
import { instance } from '../traefik/fixtures.ts'
import { counters } from './counters.ts'

/** Where n1 would connect for such a copy, or the code of its refusal. No connection is made. */
function target({ source, tunnelsOnly, ...spec }): Promise<unknown> {
  const collaborators = {
    options: () => ({ range: parseRange(LOOPBACK_RANGE), tunnelsOnly }),
    connector: { connect: async (_service, { host }) => host },
    clock: new FakeTimers(),
    ...counters(),
  }
  const dialer = new CopyDialer({ id: 'peer-n1', name: 'n1' }, collaborators as never)
  const { node, service } = instance({ node: 'n2', ...spec })
  return dialer
    .dial({ node, service: { ...service, source } }, new AbortController().signal)
    .catch(({ code }) => code)
}

t.test('the address of a service does not lead into this host, or back to this agent', async (t) => {
  t.equal(await target({}), '10.0.0.1')
  t.equal(await target({ address: '10.9.9.9' }), '10.9.9.9')
  t.equal(await target({ node: 'n1', address: '127.0.0.1' }), '127.0.0.1')
  for (const address of ['127.0.0.1', 'localhost', '::1', '::ffff:127.0.0.1', '0.0.0.0', '::', '169.254.0.1'])
    t.equal(await target({ address }), 'RCH_FORBIDDEN', address)
  t.equal(await target({ node: 'n1', address: '127.0.0.1', source: { kind: 'docker' } }), 'RCH_FORBIDDEN')
  t.equal(await target({ node: 'n1', address: '127.100.0.1' }), 'RCH_FORBIDDEN')
  t.equal(await target({ tags: ['constellation.reach.nodes=n3'] }), 'RCH_FORBIDDEN')
  t.equal(await target({ port: 0 }), 'RCH_UNKNOWN')
})

t.test('with tunnels_only, a copy without a tunnel is not dialled', async (t) => {
  t.equal(await target({ tunnelsOnly: true }), 'RCH_FORBIDDEN')
})

t.test('the signal ends a dial that waits for DNS', async (t) => {
  t.teardown(syncBuiltinESMExports)
  t.capture(dns, 'lookup', () => new Promise(() => {}))
  syncBuiltinESMExports()
  const collaborators = { options: () => ({}), connector: {}, clock: new FakeTimers(), ...counters() }
  const late = new AbortController()
  const dial = new CopyDialer({ id: 'peer-n1', name: 'n1' }, collaborators as never)
    .dial(instance({ node: 'n2', address: 'db.invalid' }), late.signal)
    .catch(({ message }) => message)
  late.abort(new Error('late'))
  t.equal(await Promise.race([dial, setImmediate('it waits')]), 'late')
})
