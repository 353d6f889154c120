import { compareText } from '../../../runtime/text.ts'
import type { Contribution } from '../instance/contribution.ts'
import { ownName } from '../syntax/references.ts'
import type { MergedObject } from './merge.ts'

/** An instance that shares a load balancer with what seems to be another program. */
export interface Stranger {
  /** Key of the load balancer. */
  readonly balancer: string
  /** Keys of the instance's routers that lead there. */
  readonly routers: readonly string[]
  /** What the name of its own load balancer has in addition; null if it stays in the shared one. */
  readonly suffix: string | null
}

/**
 * Finds the members of a load balancer that have neither a router nor a port in common, such as the page and the API of a
 * service `erp`. They get load balancers of their own, unless their labels ask for the shared one by its name.
 */
export function strangersIn(balancer: MergedObject): ReadonlyMap<Contribution, Stranger> {
  const { key, shared } = balancer
  const found = new Map<Contribution, Stranger>()
  const present = shared?.members.filter(({ gone }) => !gone) ?? []
  if (new Set(present.map(({ ports }) => ports.get(key))).size < 2) return found
  // Who divides the traffic between instances takes them for copies.
  if (present.some(({ placement: { tier, canary, mirror } }) => (tier ?? canary ?? mirror) !== undefined))
    return found
  const members = present.map((from) => ({
    from,
    routers: routersTo(balancer, from),
    port: from.ports.get(key) ?? '',
  }))
  const routed = members.filter(({ routers }) => routers.length > 0)
  const groups = [...Map.groupBy(routed, ({ routers }) => routers.join(' ')).values()]
  const isCommon = (router: string) => routed.every(({ routers }) => routers.includes(router))
  if (groups.length < 2 || routed[0]?.routers.some(isCommon)) return found
  const marks = groups.flatMap((group) => [
    ...new Set(group.flatMap(({ routers, port }) => [port, ...routers])),
  ])
  const isClear =
    new Set(marks).size === marks.length &&
    members.every(
      ({ from, routers }) => routers.length > 0 && [key, ...routers].every((each) => from.implied.has(each)),
    )
  for (const group of groups) {
    const [port] = group.map((each) => each.port).sort(compareText)
    for (const { from, routers } of group)
      found.set(from, { balancer: key, routers, suffix: isClear ? `.port-${port}` : null })
  }
  return found
}

/** Leaves out the router that an instance gets if its labels declare none. */
function routersTo({ section, name }: MergedObject, { declared, implied }: Contribution): readonly string[] {
  if (implied.has(`${section}.routers`)) return []
  return declared
    .filter(
      (each) =>
        each.kind === 'routers' && each.section === section && ownName(String(each.value.service)) === name,
    )
    .map(({ key }) => key)
    .sort(compareText)
}
