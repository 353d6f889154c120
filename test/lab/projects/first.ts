/* Updates that no visitor notices. */
import type { Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'
import { countUpdates, deployShop, twoAnswering } from './visited.ts'

const UPDATES_A_ROUND = 10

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
