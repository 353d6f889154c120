import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import { hostAddress } from './kernel.ts'
import { run } from './scene.ts'

const FREE = '10.67.0.250'
/** The address of the neighbour. */
const TAKEN = '10.67.0.9'
const MAC = { neighbour: '02:00:00:00:00:09', wlan: '02:00:00:00:00:02', eth: '02:00:00:00:00:01' }
const ALTNAME = 'the-local-network-at-home'

/** `KernelAddress` on a host with two interfaces in one LAN, and a third one in a wider network. */
export async function interfaceTests(t: Test): Promise<void> {
  const neighbour = spawn('unshare', ['--net', 'sh', '-c', 'echo; exec cat'], { timeout: 120_000 })
  await once(neighbour.stdout, 'data')
  const here = (script: string) => run('sh -ec', script)
  const there = (script: string) => run(`nsenter -t ${neighbour.pid} -n sh -ec`, script)
  t.teardown(() => here('for l in wide wlan eth; do ip link delete $l; done').finally(() => neighbour.kill()))
  await here(`
    ip link add wide up type veth peer name far; ip link set far up
    ip link add wlan up address ${MAC.wlan} type veth peer name p1 netns ${neighbour.pid}
    ip link add eth up address ${MAC.eth} type veth peer name p2 netns ${neighbour.pid}
    ip link property add dev wlan altname ${ALTNAME}
    ip address add 10.67.5.1/16 dev wide
    ip address add 10.67.0.2/24 dev wlan metric 600
    ip address add 10.67.0.1/24 dev eth metric 100`)
  await there(`
    ip link add lan up address ${MAC.neighbour} type bridge
    ip link set p1 up master lan; ip link set p2 up master lan
    ip address add ${TAKEN}/24 dev lan
    echo 0 >/proc/sys/net/ipv4/neigh/lan/locktime`)
  await until(async () => (await there('bridge link')).match(/forwarding/g)?.length === 2)

  /** Takes the address, and answers its interface and the one to which the neighbour then sends. */
  const take = async (named: string | null): Promise<(string | undefined)[]> => {
    const host = hostAddress(FREE, named)
    await there(`ip neighbour replace ${FREE} dev lan lladdr 02:00:00:00:00:77 nud stale`)
    await host.inspect()
    await until(() => host.put(() => 60_000))
    await host.announce(true)
    const [, device] = (await run(`ip -oneline address show to ${FREE}`)).split(' ')
    const heard = await there(`ip neighbour show ${FREE}`)
    await host.remove()
    return [device, Object.entries(MAC).find(([, mac]) => heard.includes(mac))?.[0]]
  }

  await t.test('the narrowest network wins, and then the lowest metric', async (t) => {
    t.strictSame(await take(null), ['eth', 'eth'])
  })

  await t.test(
    'an alternative name counts; the neighbours send to the interface that answers them',
    async (t) => {
      t.strictSame(await take(ALTNAME), ['wlan', 'eth'])
    },
  )

  await t.test('the probe looks at its own interface, whichever the route uses', async (t) => {
    for (const named of [null, 'eth', 'wlan']) {
      // A neighbour that is known gets the byte, and gives itself away by answering it.
      await run('ip neighbour flush all')
      t.equal(await hostAddress(TAKEN, named).whoAnswers(), MAC.neighbour, `${named}`)
    }
    t.equal(await hostAddress(FREE, 'wlan').whoAnswers(), null)
  })

  await t.test('a tunnel with a route for the LAN swallows neither probe nor announcement', async (t) => {
    await here('ip route add 10.67.0.0/24 dev wide table 52; ip rule add pref 5270 lookup 52')
    t.teardown(() => run('ip rule delete pref 5270'))
    const routing = () => here('ip -4 rule; ip -4 route show table all')
    const before = await routing()
    t.equal(await hostAddress(TAKEN, 'eth').whoAnswers(), MAC.neighbour)
    t.strictSame(await take(null), ['eth', 'eth'])
    t.equal(await routing(), before, 'no rule and no route stays behind')
  })

  await t.test('an interface without a link is passed over, although its route stays', async (t) => {
    await there('ip link set p2 down')
    t.equal(await hostAddress(TAKEN).whoAnswers(), MAC.neighbour)
    t.strictSame(await take(null), ['wlan', 'wlan'])
  })
}
