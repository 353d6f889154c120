import type { CertificateWishes } from '../../../../providers/certificates/ordering/plan.ts'
import { UI_NAME } from '../../../../providers/traefik/targets/own-objects.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import { optionsOf } from '../../../config/feature-settings.ts'
import type { Host } from '../../../contract/host.ts'
import { TRAEFIK_SETTINGS } from '../../traefik/settings.ts'
import type { CertificatesOptions } from '../settings.ts'

/** Collects the names for which router labels and settings request certificates, as this node sees them. */
export async function wishesOf(
  host: Host<CertificatesOptions>,
  signal: AbortSignal,
): Promise<CertificateWishes> {
  const { readiness, levels, views } = host
  const { names, domains, nodeHosts } = host.options()
  let gap = readiness.synced() && readiness.complete ? null : 'its catalog is not complete yet'
  // While older agents keep the cluster from storing certificates, an issued certificate would be lost, so none is ordered. A
  // cluster that already holds certificates continues to renew them.
  if (levels.needed < LEVEL.features) gap ??= levels.refusal(LEVEL.features)
  const { domain: own, uiHost } = optionsOf(host.config(), TRAEFIK_SETTINGS) ?? {}
  const ui = uiHost ? [{ router: UI_NAME, service: '', names: [uiHost], isNodeHost: false }] : []
  const routers = [...((await views.traefik?.latest())?.ordered ?? []), ...ui]
  const zones =
    (await views.dnsZones?.list(signal).catch((error) => {
      gap ??= `it does not know the DNS zones: ${messageOf(error)}`
    })) ?? []
  const usual = [...new Set([...(own ? [own] : []), ...zones])]
  return { routers, names, domains: domains.length > 0 ? domains : usual, nodeHosts, zones, gap }
}
