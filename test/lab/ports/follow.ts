/* Three real servers in one cluster, through all that moves a project or the floating address. */
import assert from 'node:assert/strict'
import type { Host } from '../../real/hosts/host.ts'
import { makeImages } from '../machines/images.ts'
import { nowMs } from '../machines/visitor.ts'
import { reboot } from '../ordinary/shutdown.ts'
import type { ProjectSite } from '../projects/site.ts'
import type { Scene } from '../scenes.ts'
import { ServerClient } from './clients.ts'
import { PortEvents } from './events.ts'
import { GitServer, MailServer, NameServer } from './servers.ts'

export const FOLLOW: Scene<ProjectSite> = {
  what: 'git over ssh, DNS and mail follow a move, a move of the floating address, a reboot and a power cut',
  async play(site) {
    const [n1, n2, n3] = site.lab.hosts
    await makeImages(n2, 'gitea', 'bind9', 'postfix')
    using git = new GitServer(site)
    using dns = new NameServer(site)
    using mail = new MailServer(site)
    const events = new PortEvents(site, [git, dns, mail])
    const clients = [git, dns, mail].map((server) => new ServerClient(server))
    /** A power cut may lose the writes that the standbys have not confirmed. No other event may lose any. */
    const unconfirmed = { fromMs: 0, toMs: 0 }
    const mayLose = (atMs: number) => unconfirmed.fromMs < atMs && atMs < unconfirmed.toMs
    const underClients = async (event: string, host: Host, act: () => Promise<unknown>): Promise<void> => {
      const played = events.play(event, host, act)
      await Promise.all([played, ...clients.map((client) => client.during(played))])
      await Promise.all(clients.map((client) => events.check(event, () => client.verify(mayLose))))
    }

    await events.moveAddress(n1)
    const [, dnsPlan] = await Promise.all([git.start(), dns.start(), mail.start()])
    await git.signUp()
    await events.check('port 53 stays behind until it is requested', async () => {
      await dns.probes.steadily('failure')
      for (const probe of dns.probes.ports) assert.deepEqual(dns.probes.answerTimes(probe, 0), [])
      for (const part of [/53\/udp/, /--forward/, /--address/]) assert.match(dnsPlan, part)
    })
    await dns.deploy('--forward 53')
    await events.check("Postfix would relay for a client that came from Docker's range", () =>
      mail.requireRelayFor(n2),
    )

    await underClients('the first deploys', n2, () => events.armed())
    await underClients('the floating address comes to the projects', n2, () => events.moveAddress(n2))
    await underClients('the projects move away from the floating address', n3, () => events.moveProjects(n3))
    await events.armed()
    await underClients('a reboot brings the projects to the floating address', n2, () => reboot(n3))
    await site.voters()
    await events.armed()
    await events.moveAddress(n2)
    await underClients('a power cut of the host with both', n3, async () => {
      unconfirmed.fromMs = nowMs()
      await events.armed()
      await n2.cutPower()
      unconfirmed.toMs = nowMs()
    })
    await site.mend()
    await underClients('the floating address returns to the booted host', n3, () => events.moveAddress(n2))
    assert.match(await n2.must('ufw status'), /^Status: active/)
    events.requireAllHeld()
  },
}
