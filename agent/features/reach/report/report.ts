import type { Catalog, CatalogInstance } from '../../../../discovery/catalog/types.ts'
import type { Balancer } from '../../../../providers/reach/any/balancer.ts'
import type { AnyName } from '../../../../providers/reach/any/names.ts'
import type { AnyProxy } from '../../../../providers/reach/any/proxy.ts'
import { whyUnusable } from '../../../../providers/reach/any/route.ts'
import type { CopyUse, NameReach, ReachReport } from '../../../../providers/reach/report.ts'
import { compareText } from '../../../../runtime/text.ts'
import { listenProblem } from '../any-findings.ts'
import { portsOf, type ReportingNode } from './ports.ts'

/** What a report is made of. */
export interface ReportSources extends ReportingNode {
  /** As the reader may see it. */
  readonly catalog: Pick<Catalog, 'services' | 'instances'>
  /** Whether a service belongs into the report. */
  shows(service: string): boolean
  readonly proxy: Pick<AnyProxy, 'names' | 'balancerOf'>
  /** `dns.domain` */
  readonly domain: string
}

/** How this node reaches each service. One whose names outlive its copies is among them. */
export function reachReport(sources: ReportSources): ReachReport {
  const { catalog, proxy, shows } = sources
  const named = Map.groupBy(proxy.names.all.values(), ({ key }) => key)
  const all = new Set([
    ...catalog.services().keys(),
    ...proxy.names.all.values().map(({ wish }) => wish.service),
  ])
  const services = [...all]
    .filter(shows)
    .sort(compareText)
    .map((name) => {
      const names = (named.get(name.toLowerCase()) ?? []).toSorted((a, b) => compareText(a.tag, b.tag))
      const balancer = names.length === 0 ? undefined : proxy.balancerOf(name.toLowerCase())
      const copies = catalog.instances(name).map((copy) => ({
        node: copy.node.record.name,
        id: copy.service.id,
        ports: portsOf(copy, sources),
        any: balancer === undefined ? null : useOf(copy, names, balancer, sources),
      }))
      return {
        name,
        copies,
        names: balancer === undefined ? [] : names.map((each) => nameOf(each, balancer, sources)),
      }
    })
  return { services }
}

function useOf(
  copy: CatalogInstance,
  names: readonly AnyName[],
  balancer: Balancer,
  reporter: ReportingNode,
): CopyUse {
  const load = balancer.loadOf(copy)
  const why = whyUnusable(copy, reporter)
  const failure = load?.breaker.why ?? null
  return {
    tags: copy.service.tags.filter((tag) => names.some((name) => name.tag === tag.toLowerCase())),
    problem: why === null ? null : `it ${why}`,
    connections: load?.connections ?? 0,
    breaker: load?.breaker.state ?? 'closed',
    failure: failure === null ? null : `it ${failure}`,
  }
}

function nameOf(name: AnyName, balancer: Balancer, { domain, listenCodes }: ReportSources): NameReach {
  const { key, tag, address, port } = name
  const { copies, why } = balancer.route(tag)
  const deaf = listenProblem(name, listenCodes)
  return {
    name: [...(tag === '' ? [] : [tag]), key, 'any', domain].join('.'),
    address,
    port,
    copies: copies.length,
    connections: balancer.connectionsOf(tag),
    problem: deaf === null ? why : `${deaf.seen}. ${deaf.remedy.replace(/\.$/, '')}`,
  }
}
