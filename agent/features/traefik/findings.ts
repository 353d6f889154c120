import type { Host } from '../../contract/host.ts'
import { ok, skipped } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { counted, lasting } from '../../findings/words.ts'
import type { ReloadableTraefik } from './reloadable-traefik.ts'
import { remotePollFindings, routeFindings, unpolledFindings } from './rules.ts'

/** The labels of all nodes, and who asks for the routes. */
export function traefikSources(
  { node, catalog, membership }: Pick<Host, 'node' | 'catalog' | 'membership'>,
  traefik: ReloadableTraefik | null,
): readonly FindingSource[] {
  if (traefik === null) return [{ summaries: () => [skipped('traefik', 'providers.traefik is off')] }]
  let routers = 0
  return [
    {
      find: () =>
        remotePollFindings(
          node,
          traefik.traefikPolls(),
          membership.members().filter(({ status }) => status === 'alive'),
        ),
    },
    {
      isShared: true,
      // The first rendering of a large catalog can take more time than `find` has.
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
          ...unpolledFindings(routers, [traefik.unpolledMs(), ...others]),
        ]
      },
      summaries: () => {
        const [last] = traefik.traefikPolls()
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
