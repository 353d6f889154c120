import { join } from 'node:path'
import { groupsOf, projectOf } from '../../../../providers/projects/model/groups.ts'
import { versionOf } from '../../../../providers/projects/model/record.ts'
import type { ProjectStore } from '../../../../providers/projects/model/store.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { optionsOf } from '../../../config/feature-settings.ts'
import type { Host } from '../../../contract/host.ts'
import { DOCKER_SETTINGS } from '../../docker/settings.ts'
import { hasTunnels } from '../../reach/settings.ts'
import { AccountHosts } from '../cluster/account-hosts.ts'
import type { ImageQuestions, ProjectsContext } from '../cluster/context.ts'
import { guardWrite } from '../cluster/records.ts'
import { createSweepLoop, isLocked, namesOfHistory } from '../cluster/sealed.ts'
import { createDeploySources } from '../cluster/sources.ts'
import type { GuardLabelsReader } from '../domains/guard-labels.ts'
import { SavedGuards } from '../domains/saved-guards.ts'
import { addApiRoutes } from '../routes/routes.ts'
import { runLoop } from './on-demand.ts'

/*
 * Each file of this folder builds one part of projects from the agent's `Host`, and `../part.ts` calls them. This file builds the
 * `ProjectsContext` for the API. The files named `own-…` build what works on this host's own Docker and disks.
 */

const labelsModule = onFirstUse<typeof import('../domains/guard-labels.ts')>(
  import.meta,
  '../domains/guard-labels.ts',
)
const urlsModule = onFirstUse<typeof import('../cluster/urls.ts')>(import.meta, '../cluster/urls.ts')
const standingModule = onFirstUse<typeof import('../ports/standing.ts')>(import.meta, '../ports/standing.ts')
const visits = () => import('../route-check/visits.ts')

const ROUTES_REPORT = 'project-routes'

/** Sets up the HTTP API for projects. Every node answers queries and takes commands, whether it runs projects or not. */
export function setUpApi(
  host: Host,
  store: ProjectStore,
  parts: Pick<
    ProjectsContext,
    | 'clusterOf'
    | 'observe'
    | 'imageCheck'
    | 'survey'
    | 'pools'
    | 'ownCopyOf'
    | 'endBootWait'
    | 'backups'
    | 'releases'
  > &
    ImageQuestions,
): ProjectsContext {
  const { client, secrets, keys, levels } = host
  const docker = () => optionsOf(host.config(), DOCKER_SETTINGS)
  if (docker()?.projects) host.declareProjectHost()
  const context: ProjectsContext = {
    ...{ client, secrets, keys, levels, store },
    ...parts,
    accounts: new AccountHosts(host),
    sources: createDeploySources(host.views),
    surveyAddress: async (...args) => (await import('../addresses/survey.ts')).surveyAddress(host, ...args),
    surveyNetworks: async (signal) => (await import('../networks/survey.ts')).surveyNetworks(host, signal),
    surveyDomains: async (...args) => (await import('../domains/survey.ts')).surveyDomains(host, ...args),
    surveyFrontProxy: async () => (await import('../domains/survey.ts')).surveyFrontProxy(host),
    surveyLogins: async (...args) => host.views.logins?.survey(...args),
    whyOtherHostIsOn: async () => (await import('../../../cluster/recovery/knock.ts')).whyOtherHostIsOn(host),
    node: host.node,
    projectHosts: () => host.projectHosts(),
    targetRules: () => host.views.traefik?.targetRules(),
    floating: () => standingModule().heldAddresses(host),
    urlsOf: (name) => urlsModule().urlsOf(host, name),
    visit: async (name, signal) =>
      (await visits()).visitRoutes(host, { report: ROUTES_REPORT, clusterOf: parts.clusterOf }, name, signal),
    whyUnserved: async (name) =>
      (await import('../serving/domains.ts')).whyUnserved(
        host,
        groupsOf(name, store.projects.values.values()),
      ),
    sourcesUsing: (secret) => host.views.sourcesUsing?.(secret) ?? [],
    reachesUnpublished: () => hasTunnels(host.config()) || (docker()?.routableNetworks.length ?? 0) > 0,
  }
  host.reports.offer(ROUTES_REPORT, async (name, _from, signal) =>
    (await visits()).visitHere(host, String(name), signal),
  )
  addApiRoutes(host.routes, context)
  host.views.projectsWithName = async (name) =>
    (await import('../domains/container-names.ts')).projectsWithName(store, name)
  host.views.projectStates = async () => (await import('../detail/states.ts')).projectStates(context)
  host.views.guardsInFiles = () =>
    [...store.projects.values.values()].flatMap((record) => {
      // Use the version being rolled out: if it hands an access middleware over to another project, it must get healthy without defining that middleware.
      const { guards = [] } = versionOf(record, record.rollout?.to ?? record.current)?.shape ?? {}
      return guards.map((name) => `${projectOf(record)}/@${name}`)
    })
  const guards = new SavedGuards(join(host.config().dataDir, 'route-guards.json'), {
    store,
    client,
    log: host.log,
  })
  host.views.keptGuards = () => guards.current()
  const labelsRead = new Listeners()
  let labels: GuardLabelsReader | undefined
  host.views.guardLabels = {
    current() {
      labels ??= new (labelsModule().GuardLabelsReader)({
        store,
        log: host.log,
        onChange: () => labelsRead.notify(),
      })
      return labels.current()
    },
    onChange: (listener) => labelsRead.add(listener),
  }
  host.run('the guarded routes', guards, { startsEarly: true })
  host.views.projectsGuard = (isExclusive, call) => guardWrite(context, isExclusive, call)
  host.views.clusterSecret = (name) => {
    const record = store.secrets.values.get(name)
    return record === undefined ? null : store.secretValue(record.revision)
  }
  host.views.isSecretLocked = (name) => isLocked(context, name)
  host.views.sealedHistory = () => namesOfHistory(context)
  host.views.onClusterSecrets = (listener) => store.onChange(listener)
  runLoop(host, 'the sealed values of projects', createSweepLoop(context, host))
  return context
}
