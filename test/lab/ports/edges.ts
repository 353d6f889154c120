/* What else happens to ports and own addresses: other users of a port, forecasts, and faults that leave the hosts running. */
import assert from 'node:assert/strict'
import type { DrillReport } from '../../../agent/features/reboot/drill/answers.ts'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { api } from '../contenders/constellation.ts'
import { FLOATING_ADDRESS, VISITOR_ADDRESS } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { whatIf } from '../trust/what-if.ts'
import { PortEvents } from './events.ts'
import { PortProject, type PortProjectModel, withWebServer } from './project.ts'
import { NameServer } from './servers.ts'

const HOME_ADDRESS = '10.0.0.61'
const DNS_ADDRESS = '10.0.0.62'
const FORWARDED = `${FLOATING_ADDRESS}:7000/tcp`
const CLIENT_PAGE = `mkdir -p /www/cgi-bin; printf '#!/bin/sh\\necho; echo $$REMOTE_ADDR' >/www/cgi-bin/client; chmod +x /www/cgi-bin/client`

/** Returns a service that says its name to each client of the port 7100. Its page /cgi-bin/client shows the client's address. */
function greeter(name: string, more: object): object {
  const command = withWebServer(`${CLIENT_PAGE}; nc -ll -p 7100 -e echo ${name} &`, 8123)
  return { image: 'busybox:stable', command, ...more }
}

const FIRST: PortProjectModel = {
  name: 'first',
  service: greeter('first', { ports: ['7000:7100', '7001:7100'] }),
  data: ['/data'],
  webPort: 8123,
  probes: [
    { name: 'forwarded TCP', kind: 'greeting', address: FLOATING_ADDRESS, port: 7000, expected: /^first$/ },
  ],
}

const HOME: PortProjectModel = {
  name: 'home',
  service: greeter('home', { network_mode: 'host', ports: ['7100:7100'] }),
  data: ['/data'],
  webPort: 8123,
  ownAddress: HOME_ADDRESS,
  probes: [
    {
      name: "TCP in the host's network",
      kind: 'greeting',
      address: HOME_ADDRESS,
      port: 7100,
      expected: /^home$/,
    },
  ],
}

export const EDGES: Scene<ProjectSite> = {
  what: 'ports and own addresses follow a drill, a restart of Docker, a lost quorum and a pulled cable, and take no port of another',
  async play(site) {
    const [n1, n2, n3] = site.lab.hosts
    await makeImages(n2, 'busybox', 'bind9')
    // The plan asks for this, so that the other hosts reach a web server in the host's network.
    await n2.must('ufw allow 8123/tcp')
    using first = new PortProject(site, FIRST)
    using home = new PortProject(site, HOME)
    using dns = new NameServer(site, DNS_ADDRESS)
    const events = new PortEvents(site, [first, home, dns])
    await events.moveAddress(n1)
    await Promise.all([first.start(), home.start(), dns.start()])
    // Docker opens no port for a service in the host's network.
    await site.command('setup --open-ports', n2)
    await events.play('the first deploys', n2, () => events.armed())
    await events.check("a service in the host's network sees the client", async () => {
      const seen = await home.asVisitor(`curl -sSf -m 5 ${HOME_ADDRESS}:8123/cgi-bin/client`)
      assert.ok(seen.includes(VISITOR_ADDRESS), seen)
    })
    await events.check('a port of the host', () => hostKeepsItsPort(first))
    await events.check('two projects with one port', () => secondIsTold(first))
    await events.moveAddress(n3)
    await events.check('status', () => site.well())

    await events.moveAddress(n2)
    await events.check('what-if', async () => {
      await events.armed()
      const { consequences } = await whatIf(n1, 'n2')
      assert.equal(
        consequences.find(({ name }) => name === FORWARDED)?.outcome,
        'moves',
        JSON.stringify(consequences),
      )
    })
    await untilPossible(n1, 'n2')
    await events.play('a drill', n3, () => events.check('the report of the drill', () => drill(site)))
    await events.moveAddress(n2)
    await events.play('an update', n3, () => Promise.all([first.update(), home.update(), dns.update()]))
    await events.play('a reload of ufw', n3, () => n2.must('ufw reload'))
    await events.play("a restart of Docker on the floating address's host", n3, () =>
      n2.must('systemctl restart docker'),
    )
    await events.play("a restart of Docker on the projects' host", n3, () =>
      n3.must('systemctl restart docker'),
    )
    await events.armed()
    await events.play('a lost quorum', n3, async () => {
      await Promise.all([n1.pullCable(), n2.pullCable()])
      await until(() => [home, dns].every(({ address }) => address?.holders().length === 0), {
        why: 'no host has an own address without a quorum',
      })
      await until(() => [first, home, dns].every(({ watch }) => watch.hosts.length === 0), {
        why: 'the projects stop without a quorum',
      })
      await n1.plugCable()
    })
    await site.mend()
    await events.armed()
    await events.play('a pulled cable', n2, () => n3.pullCable())
    events.requireAllHeld()
  },
}

/** A program of the host with the floating address can bind a forwarded port, and then receives its clients. */
async function hostKeepsItsPort(first: PortProject): Promise<void> {
  const holder = await first.site.lab.holder()
  const greeting = () => first.asVisitor(`curl -sS -m 5 telnet://${FLOATING_ADDRESS}:7001`)
  assert.equal(await greeting(), 'first')
  await holder.must(
    'systemd-run --collect --unit own systemd-socket-activate -l 7001 --accept --inetd echo host',
  )
  try {
    await untilFound(first.site, 'forwarded-port-taken')
    assert.equal(await greeting(), 'host')
  } finally {
    await holder.must('systemctl stop own')
  }
  await eventually('the port is forwarded again', async () => assert.equal(await greeting(), 'first'))
}

/** The second project runs on the host of the floating address. The probe of the first one shows that the port stays with it. */
async function secondIsTold({ site, probes }: PortProject): Promise<void> {
  const services = { server: greeter('second', { ports: ['7000:7100'] }) }
  await site.write('second', { 'compose.yaml': JSON.stringify({ services }) }, site.lab.firewalled)
  const plan = await site.command('deploy ./second --on n1 2>&1', site.lab.firewalled)
  try {
    assert.match(plan, /7000\/tcp.*"first"/s)
    await untilFound(site, 'project-port-clash')
    await probes.steadily('answer')
  } finally {
    await site.command('projects remove second --yes')
  }
}

async function drill(site: ProjectSite): Promise<void> {
  const { routes }: DrillReport = JSON.parse(await site.command('drill n2 --for 60s --yes --json'))
  const port = routes.find(({ name }) => name === FORWARDED)
  site.options.tell(`the drill says ${JSON.stringify(routes)}`)
  assert.equal(port?.result, 'up')
  assert.ok(port.failures > 0, 'the drill has seen the port fail during the move')
}

/** Waits until n2 has a finding with this code, and prints it. */
function untilFound({ lab, options }: ProjectSite, code: string): Promise<void> {
  return eventually(`status has the finding ${code}`, async () => {
    const { findings } = await api<{ findings: { code: string }[] }>(lab.firewalled, 'findings')
    const found = findings.find((each) => each.code === code)
    assert.ok(found, JSON.stringify(findings))
    options.tell(JSON.stringify(found))
  })
}

/** Waits until the agent of `host` sees no obstacle to a drill. */
function untilPossible(host: Host, drilled: string): Promise<void> {
  return eventually(
    'a drill is possible',
    async () => {
      assert.deepEqual((await api<{ obstacles: string[] }>(host, `drill?node=${drilled}`)).obstacles, [])
    },
    60_000,
  )
}
