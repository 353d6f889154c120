import type { ServiceFilesReport } from '../../../providers/files/service-files.ts'
import { systemClock } from '../../../runtime/clock.ts'
import type { PublicDnsParts } from '../../features/public-dns/part.ts'
import type { ReloadableTraefik } from '../../features/traefik/reloadable-traefik.ts'
import { ok, skipped } from '../../findings/finding.ts'
import { listeners } from '../../findings/probes/sockets.ts'
import {
  entryFindings,
  remotePollFindings,
  routeFindings,
  unpolledFindings,
  zoneFindings,
} from '../../findings/rules/entrance.ts'
import { checkFindings, loopbackFindings, serviceFileFindings } from '../../findings/rules/services.ts'
import type { FindingSource } from '../../findings/source.ts'
import { counted, lasting, listed } from '../../findings/words.ts'
import type { Decisions } from '../decisions.ts'
import type { Facts } from '../facts.ts'

/** The checks of all nodes, and the ports and service files of this one. */
export function serviceSources(
  node: string,
  { catalog: { store } }: Facts,
  files: () => ServiceFilesReport | null,
): readonly FindingSource[] {
  return [
    {
      isShared: true,
      find: () => checkFindings(store),
      summaries: () => [ok('services', `${counted(store.services().size, 'service')}, no failing check`)],
      onChange: (listener) => store.onChange({ kind: 'all' }, listener),
    },
    {
      find: () => serviceFileFindings(node, files()?.problems ?? []),
      probe: async () => loopbackFindings(store.instancesOn(node), await listeners('tcp')),
    },
  ]
}

/** For how long nobody has asked this agent for routes. */
export function unpolledMs(traefik: ReloadableTraefik): number {
  return pollsOf(traefik)[0]?.agoMs ?? process.uptime() * 1000
}

/** Our own commands send no user agent, and people look with curl. */
function pollsOf({ polls }: ReloadableTraefik) {
  return polls
    .list()
    .filter(({ userAgent }) => userAgent !== '' && !userAgent.startsWith('curl/'))
    .map((poll) => ({ ...poll, agoMs: systemClock.wall() - Date.parse(poll.time) }))
}

/** The labels of all nodes, and who asks for the routes. */
export function traefikSources(
  node: string,
  { catalog, membership }: Facts,
  traefik: ReloadableTraefik | null,
): readonly FindingSource[] {
  if (traefik === null) return [{ summaries: () => [skipped('traefik', 'providers.traefik is off')] }]
  let routers = 0
  return [
    {
      find: () =>
        remotePollFindings(
          node,
          pollsOf(traefik),
          membership.members().filter(({ status }) => status === 'alive'),
        ),
    },
    {
      isShared: true,
      // The first rendering of a large catalogue can take more time than `find` has.
      probe: () => traefik.latest().then(() => []),
      find: async (views) => {
        const { problems, counts } = await traefik.latest()
        routers = counts.routers
        // A node that gave no view may be the one that is asked.
        const others = [...views.values()].flatMap((view) => (view === null ? 0 : (view.unpolledMs ?? [])))
        return [
          ...routeFindings(
            problems,
            (each) =>
              catalog.store.node(each.node)?.record.services.get(each.instance)?.source?.kind === 'docker',
          ),
          ...unpolledFindings(routers, [unpolledMs(traefik), ...others]),
        ]
      },
      summaries: () => {
        const [last] = pollsOf(traefik)
        const routes = counted(routers, 'route')
        return [
          last === undefined
            ? skipped('traefik', `${routes}; no Traefik asks this node`)
            : ok('traefik', `${routes}, fetched ${lasting(last.agoMs)} ago`),
        ]
      },
    },
  ]
}

/** Floating addresses and public zones. */
export function entranceSources(
  node: string,
  { loadBalancer, leases }: Decisions,
  { zones }: PublicDnsParts,
): readonly FindingSource[] {
  return [
    {
      find: () => entryFindings(node, loadBalancer.entry()),
      summaries: () => {
        const states = loadBalancer.entry().addresses.map(({ address, state }) => `${address} (${state})`)
        return [
          states.length === 0 ? skipped('entry', 'no floating address is set') : ok('entry', listed(states)),
        ]
      },
      onChange: (listener) => leases.onChange(listener),
    },
    {
      find: () => (zones.writer === node ? zoneFindings(zones.statuses()) : []),
      summaries: () => {
        const names = zones.statuses().map(({ zone }) => zone)
        if (names.length === 0) return [skipped('zones', 'no public zone is set')]
        return zones.writer === null ? [] : [ok('zones', `${zones.writer} keeps ${listed(names)}`)]
      },
    },
  ]
}
