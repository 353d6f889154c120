/* The guide's case: the visitors come to a rented server, and the containers run behind routers that forward no port. */
import type { Host } from '../../real/hosts/host.ts'
import { removeService } from '../contenders/constellation.ts'
import { asAdmin, SITE } from '../lab.ts'
import { eventually, type Scene } from '../scenes.ts'
import { type RentedSite, reboot } from './site.ts'

const PUBLISHED = `docker run -d --name published -p 8080:80 -l traefik.enable=true \
  -l 'traefik.http.routers.published.rule=Host(\`published.example.com\`)' nginx`

export const STANDARD: readonly Scene<RentedSite>[] = [
  {
    what: 'one host at home follows the guide: both Traefiks answer, with one document and a clean `status`',
    isShort: true,
    async play(site) {
      await site.follow(site.server, site.homes[0])
      await site.served()
      await site.well()
    },
  },
  {
    what: 'the container is created anew: the document keeps its bytes',
    isShort: true,
    play: keepsBytes(({ homes }) => asAdmin(homes[0], 'docker compose up -d --force-recreate')),
  },
  { what: 'the only host at home reboots', play: keepsBytes(({ homes }) => reboot(homes[0])) },
  { what: 'the server reboots', play: keepsBytes(({ server }) => reboot(server)) },
  {
    what: 'a second host joins from behind another router: each Traefik reaches both copies',
    isShort: true,
    async play(site) {
      await site.follow(site.homes[1])
      await site.served()
      await site.well()
    },
  },
  {
    what: 'one of two hosts at home reboots',
    isShort: true,
    play: keepsBytes(({ homes }) => reboot(homes[1])),
  },
  {
    what: 'the server between them reboots',
    isShort: true,
    play: keepsBytes(({ server }) => reboot(server)),
  },
  {
    what: 'a port that is published at home answers too',
    async play(site) {
      const [home] = site.homes
      await home.must(PUBLISHED)
      for (const host of site.members) await answers(host, 'published.example.com')
      await removeService({ whole: () => site.well() }, home, 'published', 'docker rm -f published')
    },
  },
]

/** Waits until the Traefik of a host serves this name. */
export function answers(host: Host, name = SITE): Promise<string> {
  return eventually(`${host.name} serves ${name}`, () =>
    host.must(`curl -sSf -m 2 -H 'Host: ${name}' http://localhost/`),
  )
}

/** After `act`, the site comes back by itself, with the document that it had. */
function keepsBytes(act: (site: RentedSite) => Promise<unknown>): Scene<RentedSite>['play'] {
  return async (site) => {
    const before = await site.served()
    await act(site)
    await eventually('the document is as before', async () => {
      const after = await site.served()
      if (after !== before) throw new Error(`it was\n${before}\nand is\n${after}`)
    })
    await site.well()
  }
}
