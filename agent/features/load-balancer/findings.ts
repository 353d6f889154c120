import { explained, type Finding, ok, type Summary, skipped } from '../../findings/finding.ts'
import { listed } from '../../findings/words.ts'
import { finding } from './codes.ts'

/** A node as the place where visitors arrive. */
export interface Ingress {
  /** Why it cannot serve the visitors that it gets; null if it can, or gets none. */
  readonly problem: string | null
  readonly addresses: readonly {
    readonly address: string
    readonly state: string
    readonly note: string | null
    readonly isHeld: boolean
  }[]
}

/** What keeps visitors from a node. A host that cannot take an address is no failure while it need not. */
export function ingressFindings(node: string, { problem, addresses }: Ingress): readonly Finding[] {
  const found = addresses.flatMap(({ address: subject, state, note, isHeld }) => {
    if (state === 'conflict') return finding('address-conflict', { node: null, subject, seen: `${note}` })
    if (state !== 'unable') return []
    return finding('address-unable', {
      node,
      subject,
      severity: isHeld ? 'fail' : 'warn',
      ...explained(`${node} cannot take ${subject}`, `${note}`),
    })
  })
  return problem === null
    ? found
    : [
        ...found,
        finding('entry-down', {
          node,
          ...explained(`${node} cannot serve the traffic that is sent to it`, problem),
        }),
      ]
}

/** The line of `doctor` while nothing is wrong. */
export function ingressSummary({ addresses }: Ingress): Summary {
  const states = addresses.map(({ address, state }) => `${address} (${state})`)
  return states.length === 0 ? skipped('entry', 'no floating address is set') : ok('entry', listed(states))
}
