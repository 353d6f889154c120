import type { Member } from '../../../discovery/membership/types.ts'
import { DEFAULT_PRIORITY } from '../../../providers/traefik/traffic-split.ts'
import type { TraefikViewOptions } from '../../../providers/traefik/view.ts'
import { byKey } from '../../../runtime/text.ts'
import type { TraefikConfig } from './settings.ts'

/** The settings in the form that the view takes. */
export function traefikOptions(settings: TraefikConfig): TraefikViewOptions {
  const { version, domain, nodeHosts, entryPoints, certResolver, retries, guardPercent, holdMs, settleMs } =
    settings
  return {
    render: { release: version, domain, nodeHosts, entryPoints, certResolver, retries },
    guard: { percent: guardPercent, holdMs },
    settleMs,
  }
}

/** `node.priority` by the name of the node, for nodes with another priority than the default. */
export function prioritiesOf(members: readonly Member[]): ReadonlyMap<string, number> {
  const said = members.flatMap(({ name, meta }) => {
    const priority = Number(meta.priority ?? DEFAULT_PRIORITY)
    return Number.isInteger(priority) && priority !== DEFAULT_PRIORITY ? [[name, priority] as const] : []
  })
  return new Map(said.sort(byKey))
}
