import { hostOf } from '../../../discovery/catalog/node-view.ts'
import type { Member } from '../../../discovery/membership/types.ts'
import type { Answers } from '../../../providers/dns/keeper/reports.ts'
import type { TraefikProblem } from '../../../providers/traefik/problem.ts'
import { suggest } from '../../config/suggest.ts'
import { type Finding, finding } from '../finding.ts'
import { argument, counted } from '../words.ts'

const UNPOLLED_MS_MAX = 120_000
/** Somebody who looks at the document once or twice is no Traefik. */
const POLLS_MIN = 3

/** Labels that give no route, or not the one that was meant. */
export function routeFindings(
  problems: readonly TraefikProblem[],
  isContainer: (problem: TraefikProblem) => boolean,
): readonly Finding[] {
  const instanceOf = ({ node, instance }: TraefikProblem) => `${node} ${instance}`
  const misspelt = new Set(problems.filter(({ code }) => code === 'label').map(instanceOf))
  return problems.flatMap((problem) => {
    const { code, node, service, instance, label, message: seen } = problem
    // A refused label takes its object along, which the other labels of the instance then miss.
    if (['link', 'reference', 'unused'].includes(code) && misspelt.has(instanceOf(problem))) return []
    if (seen.includes('the service has no port') && isContainer(problem))
      return finding('port-not-published', {
        node,
        service,
        subject: instance,
        seen: `"${service}" on ${node} publishes no port`,
      })
    const about = { node, service, subject: `${instance}:${label}`, seen }
    if (code === 'conflict') return finding('route-conflict', about)
    const severity = ['unused', 'doubt', 'version'].includes(code) ? 'warn' : 'fail'
    const remedy = `Correct the label; \`constellation traefik explain ${argument(service, 'SERVICE')}\` shows what became of each.`
    return finding('route-label', { ...about, seen: withGuess(seen), severity, remedy })
  })
}

/** Puts the field that was probably meant in the place of the list of all. */
export function withGuess(message: string): string {
  return message.replace(
    /no field "(\w+)"; allowed are ([\w, ]+)\./,
    (whole, field: string, allowed: string) => {
      const meant = suggest(field, allowed.split(', '))
      return meant === null ? whole : `no field "${field}"; did you mean "${meant}"?`
    },
  )
}

/** Polls at `node` from the host of another member. A Traefik on a host without an agent has no better choice. */
export function remotePollFindings(
  node: string,
  polls: readonly { readonly address: string; readonly count: number; readonly agoMs: number }[],
  members: readonly Pick<Member, 'name' | 'address'>[],
): readonly Finding[] {
  const byHost = Map.groupBy(members, ({ address }) => hostOf(address))
  return polls.flatMap(({ address, count, agoMs }) => {
    const names = byHost.get(address.replace(/^::ffff:/, ''))?.map(({ name }) => name) ?? []
    const [poller] = names
    if (poller === undefined || names.includes(node) || count < POLLS_MIN || agoMs >= UNPOLLED_MS_MAX)
      return []
    return finding('traefik-polls-remote', {
      node: poller,
      seen: `Traefik on ${poller} asks ${node}, and gets no news if ${node} dies`,
    })
  })
}

/** @param unpolledMs for each node that serves routes, for how long nobody has asked it */
export function unpolledFindings(routers: number, unpolledMs: readonly number[]): readonly Finding[] {
  if (routers === 0 || unpolledMs.some((ms) => ms < UNPOLLED_MS_MAX)) return []
  return [
    finding('traefik-not-polling', {
      node: null,
      seen: `the cluster has ${counted(routers, 'route')}, but nobody has asked for routes for over two minutes`,
    }),
  ]
}

/** A node as an entrance of the cluster. */
export interface Entry {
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
export function entryFindings(node: string, { problem, addresses }: Entry): readonly Finding[] {
  const found = addresses.flatMap(({ address: subject, state, note, isHeld }) => {
    if (state === 'conflict') return finding('address-conflict', { node: null, subject, seen: `${note}` })
    if (state !== 'unable') return []
    return finding('address-unable', {
      node,
      subject,
      severity: isHeld ? 'fail' : 'warn',
      seen: `${node} cannot take ${subject}: ${note}`,
    })
  })
  return problem === null
    ? found
    : [...found, finding('entry-down', { node, seen: `visitors are sent to ${node}, but: ${problem}` })]
}

/** The public zones as their writer sees them. They belong to the cluster, so a finding keeps its id when the lease moves. */
export function zoneFindings(zones: readonly Answers['status'][]): readonly Finding[] {
  return zones.flatMap(({ zone, state, detail, problems }) => {
    const about = { node: null, subject: zone, seen: `zone ${zone}: ${detail}` }
    if (state === 'failing') return finding('zone-failing', about)
    const names = problems.map(({ name, message }) =>
      finding('zone-record', { node: null, subject: `${zone}:${name}`, seen: `${name}: ${message}` }),
    )
    return state === 'held' || state === 'unconfirmed' ? [finding('zone-waiting', about), ...names] : names
  })
}
