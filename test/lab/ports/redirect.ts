/* The redirect of forwarded ports under the shipped unit, beside the real Docker and ufw. */
import assert from 'node:assert/strict'
import type { Host } from '../../real/hosts/host.ts'
import { FLOATING_ADDRESS } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { PortEvents } from './events.ts'
import { NameServer } from './servers.ts'

export const REDIRECT: Scene<ProjectSite> = {
  what: 'a forwarded port serves the host and its containers, survives faults, is named if ufw closes it, and leaves nothing',
  async play(site) {
    const [n1, n2, n3] = site.lab.hosts
    await makeImages(n2, 'busybox', 'bind9')
    using dns = new NameServer(site)
    const events = new PortEvents(site, [dns])
    const localClients = async (): Promise<void> => {
      for (const network of ['host', 'bridge'])
        await n2.must(
          `docker run --rm --network ${network} busybox:stable busybox nslookup -type=txt who.test ${FLOATING_ADDRESS} | grep other`,
        )
    }
    await dns.start()
    await events.check('no forwarded port', () => requireNoTrace(n2))
    await dns.deploy('--forward 53')
    for (const host of [n1, n3, n2]) {
      await events.moveAddress(host)
      await events.check(`the address on ${host.name}`, () =>
        dns.probes.steadily('answer').then(localClients),
      )
    }
    await events.armed()
    await events.play('a move away from the address', n3, () => events.moveProjects(n3))
    await events.check('local clients of a project elsewhere', localClients)
    await events.check('a closed firewall', async () => {
      await n2.must('ufw delete allow 8515/udp')
      await eventually('status names the firewall', async () =>
        assert.match((await n3.run('constellation status')).out, /n2 cannot forward 53\/udp to "dns"/),
      )
      await dns.probes.steadily('answer')
      assert.notEqual((await site.lab.holder()).name, n2.name)
    })
    await n2.must('constellation setup --open-ports')
    await events.check('an opened firewall', () => site.well())
    await events.check('a crash of the agent', async () => {
      await events.moveAddress(n2)
      await n2.must('systemctl kill -s KILL constellation')
      await events.moveAddress(n1)
      await events.moveAddress(n2)
      await dns.probes.steadily('answer')
    })
    await events.check('a stopped agent', async () => {
      await n1.must('systemctl stop constellation')
      await requireNoTrace(n1).finally(() => n1.must('systemctl start constellation'))
    })
    await site.command('projects remove dns --volumes --yes')
    for (const host of site.lab.hosts) await events.check('a removed project', () => requireNoTrace(host))
    events.requireAllHeld()
  },
}

function requireNoTrace(host: Host): Promise<void> {
  return eventually(`${host.name} has no rule, route or listener for forwarded ports`, async () =>
    assert.doesNotMatch(
      await host.must('iptables-nft-save && ip route show table local && ss -lntu'),
      /CONSTELLATION-FWD|247\.83\./,
    ),
  )
}
