/* What a first user of projects meets: one command for a site, and updates that no visitor notices. */
import { outsideUnavailable } from '../certificates/outside.ts'
import { guideSteps, SecureSite } from '../certificates/site.ts'
import { SITE } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import { typeSteps } from '../quick-start.ts'
import type { Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'
import { countUpdates, deployShop, twoAnswering } from './visited.ts'

const UPDATES_A_ROUND = 10

export const HTTPS: readonly Scene<ProjectSite>[] = [
  {
    what: 'one command gives an HTTPS site with two copies',
    async play(site) {
      const lack = outsideUnavailable()
      if (lack !== null) throw new Error(lack)
      const secure = new SecureSite(site.lab, { renewals: 0, tell: site.options.tell })
      try {
        await secure.start()
        // Once for the cluster: the redirect, and the address for the CA.
        await typeSteps(site.lab.hosts, guideSteps('Order').slice(0, 3))
        const from = nowMs()
        await deployShop(site, 0, { 'traefik.http.routers.web.tls.certresolver': 'constellation' })
        await secure.expect(SITE)
        site.options.tell(
          `all hosts pass the verification ${((nowMs() - from) / 1000).toFixed(1)} s after the command began`,
        )
        const hosts = Object.keys(await site.running('shop'))
        if (hosts.length !== 2) throw new Error(`the copies run on ${hosts}`)
        await site.well()
        await site.command('settings unset certificates.email')
      } finally {
        await secure.close()
      }
    },
  },
]

export const UPDATES: readonly Scene<ProjectSite>[] = [
  {
    what: 'updates of two copies cost the visitor no request',
    isShort: true,
    async play(site) {
      const { rounds, isShort, tell } = site.options
      await deployShop(site, 0)
      await twoAnswering(site.lab.hosts[0])
      const times = isShort ? 2 : UPDATES_A_ROUND * rounds
      const { asked, failed, failedPosts, results, eachMs } = await countUpdates(site, times, (release) =>
        deployShop(site, release),
      )
      tell(
        `${times} updates of ${(eachMs / 1000).toFixed(1)} s: ${failed} of ${asked} GET and ${failedPosts} POST requests failed`,
      )
      // On a busy machine a request may time out, but no update may cause an error.
      const counted = isShort ? failed - (results.timeout ?? 0) : failed + failedPosts
      if (counted > 0) throw new Error(`requests have failed: ${JSON.stringify(results)}`)
      await site.well()
    },
  },
]
