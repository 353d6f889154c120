import { isBehindNat } from '../../../discovery/membership/nat.ts'
import type { Member } from '../../../discovery/membership/types.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { listed } from '../../../runtime/words.ts'
import type { Consequence } from '../../contract/consequence.ts'

const ASK_MS = 2000
const REMEDY = 'add a second host that all can dial, with `sudo constellation invite`'

/** For each member behind NAT that has answered: the id of the relay to each of its peers, or null for a direct connection. */
export type Links = ReadonlyMap<Member, Readonly<Record<string, unknown>>>

interface RelayOutlook {
  readonly quorum: Consequence
  /** The members that are not cut off from the quorum; all of them if there is none. */
  readonly remaining: readonly Member[]
  readonly consequences: readonly Consequence[]
}

/** Asks the members behind NAT for their connections. Never rejects. */
export async function askLinks(
  reports: NodeReports,
  name: string,
  living: readonly Member[],
  signal: AbortSignal,
): Promise<Links> {
  const request = { name, question: () => null, read: fieldsOf, timeoutMs: ASK_MS, signal }
  return (await reports.askAll(living.filter(isBehindNat), request)).answers
}

/** Tells which of the members that outlive a loss still reach each other, and whether those have a quorum. */
export function relayOutlook(
  others: readonly Member[],
  links: Links,
  quorumAmong: (left: readonly Member[]) => Consequence,
): RelayOutlook {
  const whole = { quorum: quorumAmong(others), remaining: others }
  const sides = others.every(isBehindNat) ? sidesOf(others, links) : [others]
  if (sides.length <= 1) return { ...whole, consequences: switching(others, links) }
  const silent = others.filter((member) => !links.has(member)).map(({ name }) => name)
  // Either end reports a connection, so only one between two silent members can be missing.
  if (silent.length > 1) {
    const text = `no relay remains, and ${listed(silent)} did not say whom they reach without one`
    return { ...whole, consequences: [{ kind: 'host', outcome: 'unknown', text, remedy: REMEDY }] }
  }
  const main = sides.find((side) => quorumAmong(side).outcome !== 'down')
  const consequences = sides
    .filter((side) => side !== main)
    .flatMap((side) => {
      const unreached = listed(others.filter((each) => !side.includes(each)).map(({ name }) => name))
      const text = `it is behind NAT, and has no other relay to ${unreached}`
      return side.map(
        ({ name }): Consequence => ({ kind: 'host', name, outcome: 'down', text, remedy: REMEDY }),
      )
    })
  if (main !== undefined) return { quorum: quorumAmong(main), remaining: main, consequences }
  const text = 'too few of the remaining voters reach each other'
  return {
    quorum: { kind: 'quorum', outcome: 'down', text, remedy: REMEDY },
    remaining: others,
    consequences,
  }
}

/** Groups the members that direct connections join, the largest group first. */
function sidesOf(members: readonly Member[], links: Links): readonly (readonly Member[])[] {
  const isDirect = (a: Member, b: Member): boolean =>
    links.get(a)?.[b.id] === null || links.get(b)?.[a.id] === null
  let sides: Member[][] = []
  for (const member of members) {
    const joined = sides.filter((side) => side.some((each) => isDirect(each, member)))
    sides = [...sides.filter((side) => !joined.includes(side)), [...joined.flat(), member]]
  }
  return sides.sort((a, b) => b.length - a.length)
}

function switching(others: readonly Member[], links: Links): readonly Consequence[] {
  const ids = new Set<unknown>(others.map(({ id }) => id))
  const losesRelay = (member: Member): boolean =>
    Object.entries(links.get(member) ?? {}).some(
      ([peer, via]) => ids.has(peer) && via !== null && !ids.has(via),
    )
  const text = 'it changes to another relay, which resets its open tunnels'
  return others.filter(losesRelay).map(({ name }) => ({ kind: 'host', name, outcome: 'moves', text }))
}
