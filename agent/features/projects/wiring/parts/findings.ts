import type { DockerSource } from '../../../../../providers/docker/source.ts'
import { LABELS, projectOfLabels, RUNS_PROJECTS } from '../../../../../providers/projects/model/labels.ts'
import type { LocalWritesState } from '../../../../../providers/projects/model/standby.ts'
import type { ProjectStore } from '../../../../../providers/projects/model/store.ts'
import { findCompose } from '../../../../../providers/projects/runner/plan/compose-program.ts'
import type { Cluster } from '../../../../../providers/projects/schedule/cluster.ts'
import { onFirstUse } from '../../../../../runtime/on-first-use.ts'
import { counted } from '../../../../../runtime/words.ts'
import { optionsOf } from '../../../../config/feature-settings.ts'
import type { Host } from '../../../../contract/host.ts'
import { type Finding, ok } from '../../../../findings/finding.ts'
import type { FindingSource } from '../../../../findings/source.ts'
import { DOCKER_SETTINGS } from '../../../docker/settings.ts'
import type { ProjectsContext } from '../../cluster/context.ts'
import { findingAbout } from '../../cluster/named-findings.ts'
import type { ProjectRecords } from '../../cluster/records.ts'
import { finding } from '../../contract/finding-codes.ts'
import { isExpected } from '../../findings/rules/expected.ts'
import type { ProjectsOptions } from '../../settings.ts'

/* Each file of this folder connects one feature of projects, such as jobs or logs, to the agent. This file registers the sources of findings. */

const innerMountsModule = onFirstUse<typeof import('../../findings/inner-mounts.ts')>(
  import.meta,
  '../../findings/inner-mounts.ts',
)
const projectFindingsModule = onFirstUse<typeof import('../../findings/project-findings.ts')>(
  import.meta,
  '../../findings/project-findings.ts',
)
const backupsModule = onFirstUse<typeof import('../../findings/rules/backups.ts')>(
  import.meta,
  '../../findings/rules/backups.ts',
)

const COMPOSE_LOOK_MS = 10_000

/** Registers the diagnostics that report problems with projects and backups, and with this host if it runs projects. */
export function setUpFindings(host: Host, store: ProjectStore, clusterOf: () => Cluster): void {
  const { projects, backups } = store
  host.views.projectsOfService = (name) => [
    ...new Set(
      host.catalog.store.instances(name).flatMap(({ service: { labels } }) => projectOfLabels(labels) ?? []),
    ),
  ]
  host.findings.add({
    find: () =>
      projects.values.values().some(({ standby }) => standby !== undefined)
        ? innerMountsModule().findInnerMounts(host.node, projects.values.values())
        : [],
  })
  host.findings.add({
    isShared: true,
    find: () => {
      if (projects.values.size === 0) return []
      const cluster = clusterOf()
      return cluster.projects.flatMap((project) => {
        const source =
          project.follows && host.views.sources?.records.sources.values.get(project.follows.source)
        return projectFindingsModule().examineProject(project, cluster, source?.revisions.at(-1), store)
      })
    },
    summaries: () => {
      const { size } = new Set(projects.values.values().map(({ name, partOf }) => partOf ?? name))
      return size === 0 ? [] : [ok('projects', counted(size, 'project'))]
    },
    onChange: (listener) => store.onChange(listener),
  })
  host.findings.add({
    isShared: true,
    find: () => {
      if (backups.values.size === 0) return []
      const cluster = clusterOf()
      return [...backups.values.values()].flatMap((policy) => [
        ...backupsModule().examineBackups(policy, store, cluster),
        ...backupsModule().findUnscheduledBackups(policy, cluster),
      ])
    },
    summaries: () =>
      projects.values.size === 0
        ? []
        : [
            ...backupsModule().hintAtBackups([...projects.values.values()], backups.values),
            ...backupsModule().hintAtVerifications(store, clusterOf()),
          ],
  })
  host.findings.excuse(
    (found) =>
      projects.values.size > 0 &&
      isExpected(found, (service) => host.catalog.store.instances(service), clusterOf),
  )
  const source = host.views.containers?.source
  if (source === undefined || !optionsOf(host.config(), DOCKER_SETTINGS)?.projects) return
  host.findings.add(composeSource(host, source))
  host.findings.add({
    find: () => {
      const containers = source
        .fates()
        .map(({ translation }) => translation.container)
        .filter(({ id }) => !source.isRemoved(id))
      const isKnown = (name: string): boolean => projects.values.has(name)
      return clusterOf().isSettled ? unknownProjects(host.node, containers, isKnown) : []
    },
  })
}

/** Registers the diagnostic that reports projects whose writes this host blocks under `--confirm-writes`. */
export function setUpWriteFindings(
  { findings, node }: Pick<Host, 'findings' | 'node'>,
  { store, clusterOf }: Pick<ProjectsContext, 'store' | 'clusterOf'>,
  ownWrites: () => ReadonlyMap<string, LocalWritesState>,
): void {
  findings.add({
    find: async () => {
      const stalled = [...store.projects.values.values()].filter(
        ({ name, standby, wanted }) =>
          standby?.writes && wanted === 'running' && ownWrites().get(name) === 'stalled',
      )
      if (stalled.length === 0) return []
      const { reportBlockedWrites } = await import('../../findings/rules/standby.ts')
      return stalled.map((project) => reportBlockedWrites(project, node, clusterOf()))
    },
  })
}

/** Registers the diagnostics for published ports that do not follow their project to another host, and for ports that two projects want. */
export function setUpPortFindings({ findings, node, views }: Host, context: ProjectsContext): void {
  const { store, floating } = context
  const records = () => [...store.projects.values.values()]
  const completion = async () => (await import('../../ports/remedies.ts')).completionOf(context)
  const rules = () => import('../../ports/findings.ts')
  findings.add({
    isShared: true,
    find: async () =>
      records().length === 0 ? [] : (await rules()).portFindings(records(), floating(), await completion()),
    summaries: async () => (records().length === 0 ? [] : (await rules()).portHints(records(), floating())),
  })
  findings.add({
    find: async () => {
      if (records().length === 0 || floating().length === 0) return []
      const { boundPortFindings } = await rules()
      const containers = (views.containers?.source?.fates() ?? []).map(
        ({ translation }) => translation.container,
      )
      return boundPortFindings(
        node,
        containers,
        records(),
        floating().map(({ address }) => address),
      )
    },
  })
}

/** Reports the projects that have containers on the host `node` although the cluster has no record of them. */
export function unknownProjects(
  node: string,
  containers: readonly { readonly state: string; readonly labels: Readonly<Record<string, string>> }[],
  isKnown: (project: string) => boolean,
): readonly Finding[] {
  return [...Map.groupBy(containers, ({ labels }) => labels[LABELS.project] ?? '')]
    .filter(([name]) => name !== '' && !isKnown(name))
    .map(([name, own]) => {
      const has = own.some(({ state }) => state === 'running') ? 'runs' : 'has only stopped'
      const project = own[0]?.labels[LABELS.partOf] ?? name
      const what = project === name ? 'containers' : `containers of the group "${name}"`
      const seen = `${node} ${has} ${what} of the project "${project}", of which the cluster has no record`
      return { ...findingAbout(name, 'project-unknown', { node, subject: name, seen }), project }
    })
}

/** Reports a missing Docker Compose. It looks only while this host does not announce that it runs projects, as that implies Compose. */
function composeSource({ node, membership, clock }: Host, source: DockerSource): FindingSource {
  let look = { at: Number.NEGATIVE_INFINITY, isMissing: Promise.resolve(false) }
  return {
    find: async () => {
      if (!source.standing.connected || membership.local().meta[RUNS_PROJECTS] !== undefined) return []
      if (clock.now() - look.at >= COMPOSE_LOOK_MS) {
        const found = findCompose(AbortSignal.timeout(2500))
        // If the search for Docker Compose times out, Compose is not reported as missing.
        look = {
          at: clock.now(),
          isMissing: found.then(
            (program) => program === null,
            () => false,
          ),
        }
      }
      const seen = `${node} is set to run projects, and has no Docker Compose 2 or newer`
      return (await look.isMissing) ? [finding('compose-missing', { node, seen })] : []
    },
  }
}

/** Registers the diagnostics for the recovery kit, which is needed to open the backups. A cluster without backups loads no code for them. */
export function setUpKitFindings({ findings }: Pick<Host, 'findings'>, records: ProjectRecords): void {
  const hasPolicies = (): boolean => records.store.backups.values.size > 0
  findings.add({
    isShared: true,
    find: async () => (hasPolicies() ? (await import('../../kit/findings.ts')).kitFindings(records) : []),
    summaries: async () => (hasPolicies() ? (await import('../../kit/findings.ts')).kitHints(records) : []),
  })
}

/** Sets up, on every node, the notifications and diagnostics about newer images. Their code is not loaded until an image tag has been checked. */
export function setUpUpdates(host: Host<ProjectsOptions>, context: ProjectsContext): void {
  const { store } = context
  host.findings.add({
    isShared: true,
    find: async () =>
      store.tags.values.size === 0 ? [] : (await import('../../updates/findings.ts')).updateFindings(context),
  })
  host.views.news = {
    next: async (signal) =>
      store.tags.values.size === 0
        ? Infinity
        : (await import('../../updates/news.ts')).imageNews(context, signal),
    onChange: (listener) => store.onChange(listener),
  }
}
