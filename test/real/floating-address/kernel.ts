import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import type { Test } from 'tap'
import { KernelAddress } from '../../../providers/floating-address/host-address.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { run } from './scene.ts'

const ADDRESS = '10.66.0.250'

export function hostAddress(address: string, device: string | null = null): KernelAddress {
  return new KernelAddress({ address, interface: device }, { now: () => performance.now() })
}

export function isThere(address = ADDRESS): boolean {
  return readFileSync('/proc/self/net/fib_trie', 'utf8').includes(`-- ${address}\n`)
}

/**
 * Starts a process whose clients connect from `from` to `address` every millisecond, and never get an answer. Resolves when the first
 * is connected, with a function that counts those who still wait.
 */
export async function startWaitingClients(
  t: Test,
  address: string,
  from: string,
): Promise<() => Promise<number>> {
  const script = `const net = require('node:net')
    const server = net.createServer((socket) => socket.on('error', () => {})).listen(0, '0.0.0.0', () => {
      const target = { host: '${address}', port: server.address().port, localAddress: '${from}' }
      let count = 0
      setInterval(() => count++ < 5000 && net.connect(target).on('error', () => {}), 1)
    }).once('connection', () => console.log(server.address().port))`
  const clients = spawn(process.execPath, ['-e', script], { env: {}, timeout: 60_000 })
  t.teardown(() => clients.kill('SIGKILL'))
  const port = Number(String(await once(clients.stdout, 'data')))
  return async () =>
    (await run(`ss -Htn state established dst ${address}:${port}`)).match(/^./gm)?.length ?? 0
}

/** `KernelAddress` on a link in the network namespace of this process. */
export async function kernelTests(t: Test): Promise<void> {
  await run('ip link set lo up')
  await run('ip link add k0 up type veth peer name k1')
  await run('ip link set k1 up')
  await run('ip address add 10.66.0.1/24 dev k0')
  const host = hostAddress(ADDRESS)

  await t.test('with too little time left it is not added', async (t) => {
    t.equal(await until(() => host.put(() => 2799)), 'absent')
    t.notOk(isThere())
  })

  await t.test('a lifetime after which the agent stood still never reaches the kernel', async (t) => {
    const standStill = (): number => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000)
      return 3500
    }
    await t.rejects(host.put(standStill), { code: 'ADDRESS_TOO_SLOW' })
    t.notOk(isThere())
  })

  await t.test(
    'the neighbours hear of it at once, and the router and known ones are asked by name',
    async (t) => {
      await run('ip route add default via 10.66.0.7')
      await run('ip neighbour add 10.66.0.8 dev k0 lladdr 02:00:00:00:00:08 nud stale')
      await run('ip neighbour flush to 10.66.0.254 dev k0')
      await until(() => host.put(() => 60_000))
      t.match(
        await run('ip -4 neighbour show dev k0 nud incomplete nud failed'),
        /^10.66.0.254 /,
        'with `put` already',
      )
      await host.announce(true)
      t.strictSame(
        (await run('ip -4 neighbour show dev k0 nud incomplete nud failed')).match(/^\S+/gm)?.sort(),
        ['10.66.0.254', '10.66.0.7', '10.66.0.8'],
      )
      await host.remove()
      t.notOk(isThere())
    },
  )

  await t.test(
    'a client that waits for an answer is reset when the address leaves, and no other',
    async (t) => {
      await until(() => host.put(() => 60_000))
      const visit = async (listen: string, to: string) => {
        const server = createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(0, listen)
        await once(server, 'listening')
        const { port } = server.address() as AddressInfo
        const again = () => connect({ host: to, port, localAddress: '10.66.0.1' })
        const visitor = { socket: again(), error: '', again }
        visitor.socket.on('error', ({ code }: NodeJS.ErrnoException) => (visitor.error = String(code)))
        t.teardown(() => visitor.socket.destroy())
        t.teardown(() => server.close())
        await once(server, 'connection')
        return visitor
      }
      const [dual, bound] = [await visit('::', ADDRESS), await visit(ADDRESS, ADDRESS)]
      const other = await visit('::', '10.66.0.1')
      await host.remove()
      await until(() => dual.error !== '' && bound.error !== '')
      t.same([dual.error, bound.error], ['ECONNRESET', 'ECONNRESET'])
      t.equal(String(await once(other.socket.end('still'), 'data')), 'still')
      await until(() => host.put(() => 60_000))
      await t.resolves(once(bound.again().end(), 'connect'), 'a socket that listens on it stays')
      await host.remove()
    },
  )

  await t.test('a client that connects while the address leaves is not left waiting either', async (t) => {
    await until(() => host.put(() => 60_000))
    const waiting = await startWaitingClients(t, ADDRESS, '10.66.0.1')
    t.not(await waiting(), 0)
    await host.remove()
    await until(async () => (await waiting()) === 0, { within: 5000, why: 'no client waits' })
    t.notMatch(await run('ip address show dev k0'), ADDRESS)
  })

  await t.test('what cannot float is refused, and an address of the host is left alone', async (t) => {
    const own = hostAddress('10.66.0.1')
    await t.rejects(own.inspect(), /10.66.0.1 is configured on k0/)
    await t.rejects(
      own.put(() => 3500),
      /10.66.0.1 is configured on k0/,
    )
    await own.remove()
    t.ok(isThere('10.66.0.1'))
    await t.rejects(hostAddress(ADDRESS, 'eth9').inspect(), /no interface eth9 is up in the network/)
    for (const address of ['10.66.1.5', '10.66.0.255'])
      await t.rejects(hostAddress(address).inspect(), /no interface is up in the network/)
  })

  await t.test('it comes back after a network manager has set the interface up anew', async (t) => {
    await until(() => host.put(() => 60_000))
    await run('ip address flush dev k0')
    await t.rejects(host.inspect(), { code: 'ADDRESS_NO_NETWORK' })
    await run('ip address add 10.66.0.1/24 dev k0 noprefixroute')
    await until(() => host.put(() => 30_000))
    t.ok(isThere())
    await t.resolves(host.announce(true), 'NetworkManager adds the route after the address')
  })

  await t.test(
    'it is gone when the host says so, although another address makes the kernel late',
    async (t) => {
      await host.remove()
      const late = hostAddress(ADDRESS)
      await until(async () => (await late.put(() => 2900)) === 'added')
      const goneAt = performance.now() + late.goneInMs
      await until(() => late.goneInMs < 1400)
      await run('ip address replace 10.66.0.1/24 dev k0 noprefixroute')
      await until(() => performance.now() >= goneAt)
      t.notOk(isThere(), safety('an address ends before its lock'))
    },
  )

  await run('ip link delete k0')
}
