import type { Host } from '../../real/hosts/host.ts'
import type { Hosts } from '../../real/hosts/hosts.ts'
import { ask } from '../contenders/constellation.ts'
import { SITE } from '../lab.ts'
import { type Guide, stepsOf, typeSteps } from '../quick-start.ts'
import { eventually } from '../scenes.ts'

const HOMES = ['home1', 'home2']
export const TUNNELS_GUIDE: Guide = {
  page: 'reference/tunnels.md',
  section: 'A rented server and hosts at home',
  places: [
    [/on each\s+host/i, ['server', ...HOMES]],
    [/on the\s+server/i, ['server']],
    [/at\s+home/i, HOMES],
  ],
}
/** The switch of the lab stands for the internet. Nothing answers at the gateway. */
export const INTERNET = { server: '203.0.113.10', neighbour: '203.0.113.11', gateway: '203.0.113.254' }

/** A server with a public address, and hosts that are each behind a router of their own. */
export class RentedSite {
  readonly network: Hosts
  readonly server: Host
  readonly homes: readonly [Host, Host]
  /** Those that have joined. */
  readonly members: Host[] = []
  #invitation = ''

  private constructor(network: Hosts, server: Host, homes: readonly [Host, Host]) {
    this.network = network
    this.server = server
    this.homes = homes
  }

  /** Boots the hosts, and installs nothing. */
  static async boot(network: Hosts): Promise<RentedSite> {
    const home = async (n: number) =>
      network.boot(`home${n}`, await network.router(`router${n}`, `203.0.113.2${n}`))
    const place = { address: INTERNET.server, gateway: INTERNET.gateway }
    const [server, ...homes] = await Promise.all([network.boot('server', place), home(1), home(2)])
    return new RentedSite(network, server, homes)
  }

  /** The `join` line that `init` has printed. */
  get invitation(): string {
    return this.#invitation
  }

  /** Types the guide on these hosts. */
  async follow(...hosts: Host[]): Promise<void> {
    this.#invitation = await typeSteps(hosts, stepsOf(TUNNELS_GUIDE), this.#invitation)
    this.members.push(...hosts)
  }

  /** Waits until every Traefik reaches each copy and all hosts have the same document. Answers that. */
  served(): Promise<string> {
    const copies = this.homes.filter((home) => this.members.includes(home)).length
    return eventually('every Traefik reaches every copy', async () => {
      for (const host of this.members) {
        const out = await host.must(`curl -sSf -m 2 --fail-early -H 'Host: ${SITE}' 'http://localhost/[1-8]'`)
        const reached = new Set(out.match(/^nginx in \w+$/gm)).size
        if (reached !== copies) throw new Error(`${host.name} reaches ${reached} of ${copies}`)
      }
      const documents = await Promise.all(this.members.map((host) => ask(host, '/api/v1/traefik')))
      if (new Set(documents).size > 1) throw new Error(`the documents differ:\n${documents.join('\n')}`)
      return documents[0] ?? ''
    })
  }

  /** Waits until `status` finds nothing on any host. */
  async well(): Promise<void> {
    for (const host of this.members)
      await eventually('status is clean', async () => {
        const { out, err } = await host.run('constellation status')
        if (!out.includes('all well')) throw new Error(`${host.name}:\n${out}${err}`)
      })
  }
}

/** Reboots a host in order, and waits for its services. */
export async function reboot(host: Host): Promise<void> {
  await host.powerOff()
  await host.boot()
}
