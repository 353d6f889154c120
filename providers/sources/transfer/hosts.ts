import type { Member } from '../../../discovery/membership/types.ts'

/** So many hosts ask one host first. */
const FAN_OUT = 8

/**
 * The other living hosts in the order in which to ask them for a revision. All hosts form the same tree below the `origin`, which
 * had it first. Each asks its parent, then the origin, then the rest at random. `parent` is null where that is the origin.
 */
export function hostsToAsk(
  members: readonly Member[],
  node: string,
  origin: string | null,
): { readonly hosts: readonly Member[]; readonly parent: Member | null } {
  const alive = members.filter(({ status }) => status === 'alive')
  const root = alive.find(({ name }) => name === origin)
  const tree = root === undefined ? [] : [root, ...alive.filter((member) => member !== root)]
  const place = tree.findIndex(({ name }) => name === node)
  const parent = place > FAN_OUT ? (tree[Math.floor((place - 1) / FAN_OUT)] ?? null) : null
  const rest = alive
    .map((member) => ({ member, rank: Math.random() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ member }) => member)
  const suspects = members.filter(({ status }) => status === 'suspect')
  const hosts = new Set([...(parent ? [parent] : []), ...(root ? [root] : []), ...rest, ...suspects])
  return { hosts: [...hosts].filter(({ name }) => name !== node), parent }
}
