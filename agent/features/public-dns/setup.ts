import { cannotFloat } from '../../cluster/own-address/internet.ts'
import { optionsOf } from '../../config/feature-settings.ts'
import type { OfferContext, SetupChoices, SetupHost, SetupOffer, SetupPlan } from '../../contract/setup.ts'
import { SHORT_TTL_ADVICE, SHORT_TTL_SECONDS } from './entrances/notes.ts'
import { PUBLIC_DNS_SETTINGS } from './settings.ts'

const FLAG = 'all-entrances'

/** Proposes all hosts as entrances for a new cluster that cannot have a floating address. */
export async function offer(
  { isNewCluster, config }: SetupHost,
  { addresses, given }: OfferContext,
): Promise<SetupOffer | null> {
  const { found } = config.origin
  const isDecided =
    'address' in given || config.addresses.floating.length > 0 || found.has('public_dns.entrances')
  if (!isNewCluster || isDecided || !cannotFloat(addresses)) return null
  const ttl = found.has('public_dns.ttl') ? '' : ` (TTL ${SHORT_TTL_SECONDS} s)`
  const when = optionsOf(config, PUBLIC_DNS_SETTINGS) === null ? ', once you give the cluster a zone' : ''
  return { flag: FLAG, needs: 'traefik', effect: `public DNS points to every healthy host${ttl}${when}` }
}

/** Gives a new cluster with that flag a short TTL, and says what is still missing. */
export async function plan(choices: SetupChoices, host: SetupHost): Promise<SetupPlan | null> {
  if (choices[FLAG] === undefined) return null
  return {
    defaults: { 'public_dns.ttl': `${SHORT_TTL_SECONDS}s` },
    async finish() {
      if (optionsOf(host.config, PUBLIC_DNS_SETTINGS) === null)
        host.say(
          'No DNS record is written until the cluster has a zone and its credential: see "Public DNS failover" in the manual.',
        )
      if (!host.isNewCluster && !host.config.origin.found.has('public_dns.ttl')) host.say(SHORT_TTL_ADVICE)
    },
  }
}
