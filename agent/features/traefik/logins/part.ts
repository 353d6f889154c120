import { RecordMap } from '../../../../consensus/records/record-map.ts'
import type { CatalogInstance } from '../../../../discovery/catalog/types.ts'
import { CALLER_LABEL } from '../../../../providers/traefik/targets/own-objects.ts'
import { Collector } from '../../../../runtime/immutable-map.ts'
import { parseJson } from '../../../../runtime/json.ts'
import { Loop } from '../../../../runtime/loop.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { inTurns } from '../../../../runtime/steps.ts'
import type { Host } from '../../../contract/host.ts'
import type { Pollers } from '../pollers.ts'
import type { ReloadableTraefik } from '../reloadable-traefik.ts'
import type { Logins } from './logins.ts'
import { addMiddlewareRoutes, addUnbindRoute } from './routes.ts'
import { OWNERS_REPORT, type StoredMiddlewares } from './stored.ts'

const loginsModule = onFirstUse<typeof import('./logins.ts')>(import.meta, './logins.ts')

const RETRY_MS = 2000
const CALLERS = new Collector((instances: readonly CatalogInstance[]) =>
  instances.flatMap(({ service: { labels } }) => (labels?.[CALLER_LABEL] === undefined ? [] : [labels])),
)

/** Sets up the logins before routes. A host that serves no routes still offers its called containers. Nothing is loaded without a route. */
export function setUpLogins(
  host: Host,
  traefik: ReloadableTraefik | null,
  stored: StoredMiddlewares,
  pollers: Pollers,
): void {
  const { catalog, secrets, clock: timers, log, views } = host
  let loaded: Logins | undefined
  const logins = (): Logins => (loaded ??= new (loginsModule().Logins)(host, { traefik, stored, bindings }))
  const loop = new Loop(
    { retryMs: RETRY_MS },
    {
      step: async () => {
        const callers = await inTurns(CALLERS.from(catalog.store.byService()))
        return loaded || callers.length + stored.texts.size > 0 ? logins().follow(callers) : Infinity
      },
      failed: (err) => log.error({ err }, 'the calls of middlewares could not be followed'),
      watch: (wake) => [
        catalog.store.onChange({ kind: 'services' }, wake),
        secrets.onChange(wake),
        views.guardLabels?.onChange(wake) ?? (() => {}),
      ],
      timers,
    },
  )
  const prefix = `${host.keys.backedUp}called-names/`
  const bindings: RecordMap<string> = new RecordMap(
    {
      prefix,
      decode: ({ value }) => {
        const project = parseJson(Buffer.from(value).toString())
        return typeof project === 'string' ? project : null
      },
    },
    { ...host, onChange: loop.wake },
  )
  host.run('the bound names of logins', bindings)
  host.run('the calls of middlewares', {
    start: async () => loop.start(),
    stop: () => loop.stop().then(() => loaded?.stop()),
  })
  host.reports.offer(OWNERS_REPORT, (name) => views.containers?.source.projectsWith(String(name)) ?? [])
  addMiddlewareRoutes(host.routes, {
    ...host,
    stored,
    definersOf: async (name) => {
      const { DEFINITIONS } = await import('../../../../providers/traefik/logins/users.ts')
      const all = traefik ? await inTurns(DEFINITIONS.from((await traefik.latest()).parts)) : []
      return [...new Set(all.flatMap((each) => (each.name === name ? each.from.instance.service.name : [])))]
    },
    servicesLacking: async (name) =>
      traefik &&
      (await import('./faults.ts')).servicesLacking(name, logins().protection(await traefik.latest())),
    options: () => traefik?.renderOptions ?? { entryPoints: [] },
  })
  addUnbindRoute(host.routes, host.client, prefix)
  if (traefik === null) return
  const hasRoutes = async (): Promise<boolean> => (await traefik.latest()).counts.routers > 0
  const faults = async () =>
    (await hasRoutes()) ? (await import('./faults.ts')).routeFaults(host.node, logins(), traefik) : []
  views.logins = {
    additions: (...args) => logins().additions(...args),
    protectedObjects: (document) => logins().protection(document).objects,
    faults,
    survey: async (project, signal) =>
      (await import('./survey.ts')).surveyLogins(logins(), traefik, pollers, project, signal),
  }
  host.findings.add({
    isShared: true,
    find: async () => (await faults()).flatMap((each) => (each.isLocal ? [] : each.finding)),
  })
  host.findings.add({
    find: async () =>
      traefik.isPolled() ? (await faults()).flatMap((each) => (each.isLocal ? each.finding : [])) : [],
  })
  host.findings.add({
    find: async () =>
      traefik.isPolled() && (await hasRoutes())
        ? (await import('./forged-users.ts')).findForgeableUsers(host.node, logins(), traefik)
        : [],
  })
  host.forecasts.set('login', async () =>
    (await import('./forecast.ts')).loginForecast(
      logins().protection(await traefik.latest()),
      views.hostsOfProjects?.() ?? [],
    ),
  )
}
