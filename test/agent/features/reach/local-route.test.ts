import { spawnSync } from 'node:child_process'
import t from 'tap'
import {
  type KernelRoute,
  rivalRoute,
  routeWords,
} from '../../../../agent/features/reach/bridge/local-route.ts'
import { BRIDGE_RANGE } from '../../../../providers/reach/addresses.ts'
import { unavailable } from '../../../real/docker/own-namespace.ts'

t.test('a route is a rival if the local one would take addresses from it', async (t) => {
  const isRival = (route: KernelRoute) => rivalRoute(BRIDGE_RANGE, [route], [BRIDGE_RANGE]) !== undefined
  for (const route of [
    { dst: '198.19.255.0/24', dev: 'eth0' },
    { dst: '198.18.0.1', type: 'local', dev: 'tun0' },
    { dst: '198.18.0.0/15', dev: 'tun0' },
    { dst: '198.0.0.0/8', dev: 'wg0' },
  ])
    t.ok(isRival(route), JSON.stringify(route))
  for (const route of [
    { dst: 'default', dev: 'eth0' },
    { dst: '128.0.0.0/1', dev: 'tun0' },
    { dst: '198.20.0.0/16', dev: 'eth0' },
    { dst: '198.17.255.255', dev: 'eth0' },
    { dst: '198.18.0.0/15', type: 'blackhole' },
    { dst: '198.18.0.0/15', type: 'local', dev: 'lo' },
  ])
    t.notOk(isRival(route), JSON.stringify(route))
})

t.test(
  'the finding follows the routes of the kernel',
  { skip: unavailable(['ip', 'unshare']) ?? false },
  async (t) => {
    const module = new URL('../../../../agent/features/reach/bridge/findings.ts', import.meta.url)
    const find = `const { localRouteSource } = await import('${module}')
    console.log((await localRouteSource('n1', () => process.argv[1]).find()).length)`
    const script = `find() { "$NODE" --input-type=module -e "$FIND" "$1"; }
    ip link set lo up; find 127.64.0.0/10; find ${BRIDGE_RANGE}
    ip link add eth0 up type bridge; ip address add 10.0.0.1/24 dev eth0; ip route add default via 10.0.0.254
    echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind; find ${BRIDGE_RANGE}
    ip route add local ${BRIDGE_RANGE} dev lo; find ${BRIDGE_RANGE}
    ip ${routeWords('replace', BRIDGE_RANGE).join(' ')}; find ${BRIDGE_RANGE}`
    const env = { ...process.env, NODE: process.execPath, FIND: find }
    const { stdout, stderr } = spawnSync('unshare', ['--net', 'sh', '-ec', script], { env, encoding: 'utf8' })
    t.same(stdout.trim().split('\n'), ['0', '1', '1', '0', '0'], stderr)
  },
)
