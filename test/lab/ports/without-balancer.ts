/* The address of a project without data, in a cluster that has no `lb.address` and grows from one host to three. */
import assert from 'node:assert/strict'
import { VISITOR_ADDRESS } from '../lab.ts'
import { AddressWatch } from '../machines/address-watch.ts'
import { makeImages } from '../machines/images.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { QUICK_START, stepsOf, typeSteps } from '../quick-start.ts'
import { eventually, type Scene } from '../scenes.ts'
import { seconds } from '../standby/application.ts'
import { lagMs, longestGapMs, type PortProbe, PortProbes } from './probes.ts'
import { withWebServer } from './project.ts'

const ADDRESS = '10.0.0.63'
const DOMAIN = 'own.example.com'
const LAG_MS_MAX = 2000
const PORT: PortProbe = { name: 'TCP', kind: 'greeting', address: ADDRESS, port: 7100, expected: /^own$/ }
const SERVER = {
  image: 'busybox:stable',
  command: withWebServer('nc -ll -p 7100 -e echo own &', 80),
  ports: ['7100:7100'],
}

export const WITHOUT_BALANCER: Scene<ProjectSite> = {
  what: 'an own address works on one host, and follows its project to hosts that join later',
  async play(site) {
    const { lab } = site
    const [n1, n2, n3] = lab.hosts
    await deployOnOneHost(site)
    const route: PortProbe = { name: DOMAIN, kind: 'route', address: n1.address, port: 80, expected: /200/ }
    using ending = new DisposableStack()
    const probes = ending.adopt(new PortProbes(lab.enterVisitor, 'unused.test', [route, PORT]), (each) =>
      each.stop(),
    )
    const watch = ending.adopt(new AddressWatch(lab.hosts, ADDRESS), (each) => each.stop())
    const play = async (event: string, act: () => Promise<unknown>): Promise<void> => {
      const fromMs = nowMs()
      await act()
      await probes.steadily('answer', [route, PORT], 120_000)
      const times = probes.answerTimes(PORT, fromMs)
      const behindMs = lagMs(probes.answerTimes(route, fromMs), times)
      const figures = `${event}: the address is ${seconds(behindMs)} behind the route, and silent for ${seconds(longestGapMs([fromMs, ...times]))}`
      site.options.tell(figures)
      if (behindMs > LAG_MS_MAX) site.missedTimes.push(figures)
    }
    await probes.steadily('answer')
    await play('a restart of the agent', () => n1.must('systemctl restart constellation'))
    await play('a power cut of the only host', () => n1.cutPower().then(() => n1.boot()))
    await play('two hosts join', async () => {
      const { token, flags } = JSON.parse(await site.command('invite --uses 2 --json'))
      for (const host of [n2, n3]) await site.command(`join ${token} ${flags.join(' ')} --open-ports`, host)
      await site.voters()
    })
    await play('a move', () =>
      eventually('n3 takes the project', () => site.command('projects move own n3 --yes')),
    )
    assert.match(await site.command('leases'), /address\/own +n3 /)
    await play('a power cut of the holder', () => n3.cutPower())
    await site.command('projects stop own')
    await eventually('no host has the address', async () => assert.equal(watch.holders().length, 0))
    assert.ok(
      watch.changesSince(0).every(({ holders }) => holders.length < 2),
      'two hosts had the address',
    )
  },
}

async function deployOnOneHost(site: ProjectSite): Promise<void> {
  const [n1] = site.lab.hosts
  site.lab.visitor.rest(true)
  await typeSteps(
    site.lab.hosts,
    stepsOf(QUICK_START).filter((step) => 'command' in step && / install /.test(step.command)),
  )
  await site.command('init --access --docker --traefik --projects')
  await makeImages(n1, 'busybox')
  await site.write('own', { 'compose.yaml': JSON.stringify({ services: { server: SERVER } }) })
  const deploy = (address: string) =>
    site.command(`deploy ./own --domain ${DOMAIN}=server:80 --address ${address} 2>&1`)
  await eventually('the refusal names the remedy', () =>
    assert.rejects(deploy(ADDRESS), /setup --project-addresses/),
  )
  await site.command('setup --project-addresses')
  await eventually('a device is noticed', () =>
    assert.rejects(deploy(VISITOR_ADDRESS), /the device|the router/),
  )
  await assert.rejects(deploy(n1.address), /belongs to the host n1/)
  site.options.tell(await deploy(ADDRESS))
  await assert.rejects(site.command(`settings set lb.address ${ADDRESS}`), /address of the project "own"/)
}
