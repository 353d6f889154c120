import { compareText } from '../../../runtime/text.ts'
import { listed } from '../../../runtime/words.ts'
import { HttpError, notFound } from '../../http/base/errors.ts'
import type { Scenario } from './answers.ts'
import type { Target } from './routes.ts'

/** The names of the cluster's hosts. */
interface Hosts {
  readonly living: readonly string[]
  readonly alreadyDown: readonly string[]
  /** Returns `''` for a host without a zone. */
  zoneOf(name: string): string
}

/**
 * Returns the living hosts that fail in each scenario.
 * @throws HttpError 404 for an unknown host or zone, and 409 if it is down already, because losing it again would seem harmless
 */
export function failuresOf(
  { node, zone }: Target,
  { living, alreadyDown, zoneOf }: Hosts,
): readonly Pick<Scenario, 'target' | 'hosts'>[] {
  if (node === undefined && zone === undefined) return living.map((name) => ({ target: name, hosts: [name] }))
  const isMeant = (name: string): boolean => name === node || (zone !== '' && zoneOf(name) === zone)
  const target = node ?? `zone=${zone}`
  const hosts = living.filter(isMeant)
  if (hosts.length > 0) return [{ target, hosts }]
  if (alreadyDown.some(isMeant))
    throw new HttpError(
      'HTTP_REFUSED',
      409,
      `${target} is down already; \`constellation status\` shows what that has stopped`,
    )
  if (node !== undefined)
    throw notFound(`there is no host ${JSON.stringify(node)}; the living hosts are ${listed(living)}`)
  const zones = [...new Set(living.map(zoneOf))].filter((each) => each !== '').sort(compareText)
  const hint = zones.length === 0 ? 'set node.meta.zone on each host' : `the hosts are in ${listed(zones)}`
  throw notFound(`no host is in the zone ${JSON.stringify(zone)}; ${hint}`)
}
