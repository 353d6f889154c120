import { shortName } from '../../../../providers/projects/model/data-keys.ts'
import { lackText } from '../../../../providers/projects/model/lack-text.ts'
import { dataName } from '../../../../providers/projects/model/version.ts'
import { explanationOf } from '../../../../providers/projects/model/wording.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { lasting } from '../../../../runtime/words.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import { NO_OWN_PROJECT } from '../../../cli/own-projects.ts'
import { printPossiblyStale } from '../../../cli/possibly-stale.ts'
import { cell, localTime, renderTable } from '../../../cli/table.ts'
import type {
  ProjectDetail,
  ProjectList,
  ProjectSummary,
  RecordDetail,
  ServiceMap,
} from '../contract/answers.ts'
import type { ExportAnswer } from '../contract/export.ts'
import { backupStatusLines } from './backups/status.ts'
import { call, callHost, PROJECTS_PATH, pathOf } from './calls.ts'
import { withAddresses } from './groups.ts'
import { upgradeDetail } from './old-answers.ts'
import { placementText, portLines, sections, shortDigests } from './words.ts'

/** Runs `projects`, which lists all projects, or `projects NAME`, which shows one in detail. */
export function runList(io: CliIo, name: string | undefined, options: ClientOptions): Promise<void> {
  return name === undefined
    ? show(io, options, PROJECTS_PATH, listLines)
    : show(io, options, pathOf(name), detailLines)
}

/** Runs `projects history`, which lists the deployed versions of a project and what became of each. */
export function runHistory(io: CliIo, name: string, options: ClientOptions): Promise<void> {
  const part = ({ history, outcomes, rollout }: ProjectDetail) => ({ history, outcomes, rollout })
  return show(io, options, pathOf(name), (project) => historyLines(upgradeDetail(project)), part)
}

/** Fetches a path of the agent's API, and prints the answer as `render` formats it. With `--json` it prints the answer, or only its `part`. */
export async function show<Answer extends { readonly mayBeStale: boolean }>(
  io: CliIo,
  options: ClientOptions,
  path: string,
  render: (answer: Answer) => readonly string[],
  part?: (answer: Answer) => unknown,
): Promise<void> {
  const answer = await call<Answer>(await connect(options, io), path)
  printPossiblyStale(io, options, answer, render, part)
}

function listLines({ projects, hosts, onlyOwnProjects }: ProjectList): readonly string[] {
  const next =
    hosts.length === 0
      ? '`sudo constellation setup --projects` lets a host run them'
      : '`sudo constellation deploy` starts one'
  return renderTable(
    ['NAME', 'STATE', 'VERSION', 'READY', 'HOSTS', 'NOTE'],
    projects.map((project) => [
      project.name,
      project.state,
      cell(project.version),
      readyText(project),
      cell(project.hosts.join(',')),
      project.state === 'running' || project.state === 'stopped' ? '' : project.text,
    ]),
    onlyOwnProjects ? NO_OWN_PROJECT : `no projects; ${next}`,
  )
}

function readyText({ ready, hosts, wanted, placement, copies }: ProjectSummary): string {
  return wanted === 'running' ? `${ready}/${copies ?? Math.max(hosts.length, placement.copies.min)}` : '-'
}

function detailLines(project: ProjectDetail): readonly string[] {
  const { summary, groups, services, data, history, outcomes, urls } = project
  const secrets = (history.find(({ isCurrent }) => isCurrent) ?? history.at(-1))?.secrets ?? []
  const ofEachGroup = (rowsOf: (part: RecordDetail) => readonly (string | string[])[]) =>
    groups?.flatMap((group) =>
      rowsOf(group).map((row, index) => [index === 0 ? group.label : '', row].flat()),
    ) ?? rowsOf(project)
  const last = outcomes.at(-1)
  return sections({
    Project: [summary.version === null ? summary.name : `${summary.name}, version ${summary.version}`],
    State: [`${summary.state}: ${summary.text}`],
    Runs: serviceMapRows(project),
    Wanted: groups?.map((each) => [
      each.services.map(({ name }) => name).join(', ') || each.label,
      placementText(each.summary.placement),
    ]) ?? [placementText(summary.placement)],
    Standby: ofEachGroup(standbyLines),
    Writes: ofEachGroup(writesLines),
    Backups: backupLines(project),
    Updates: project.autoUpdate ? [`at ${project.autoUpdate.window}: ${project.autoUpdate.text}`] : [],
    Follows: followsLines(project),
    Domains: (project.domains ?? []).map(({ name, service, port, middlewares }) => [
      name,
      `leads to ${service}:${port}${middlewares ? ` through ${middlewares.join(', ')}` : ''}`,
    ]),
    URL: urls,
    Ports: portLines(project.ports),
    Copies: ofEachGroup(copyRows),
    Spares: ofEachGroup(spareLines),
    Services: services.map(({ name, image, stopsFirst, isJob, schedule }) => [
      name,
      shortDigests(image),
      isJob
        ? `runs ${schedule ? `at "${schedule}"` : 'to its end'}`
        : stopsFirst === null
          ? ''
          : `an update stops it first: ${stopsFirst}`,
    ]),
    Data: data.flatMap(({ key, scope, places }) =>
      places.length === 0
        ? [[dataName(key), scope]]
        : places.map(({ node, place, sharedWith }) => [
            dataName(key),
            `${shortName(place)} on ${node}${scope === 'excluded' ? ' only; the standby and backups omit it' : ''}${sharedWith ? `, shared with ${sharedWith.join(', ')}` : ''}`,
          ]),
    ),
    Mounts: (project.mounts ?? []).map(
      ({ volume, source }) => `the source ${source} as the volume ${volume}`,
    ),
    Secrets: secrets.length === 0 ? [] : [secrets.join(', ')],
    Last: last === undefined ? [] : [`${localTime(last.at)}  ${last.text}`],
  })
}

function copyRows({ copies, standby }: RecordDetail): readonly string[][] {
  const spareText = (node: string, state: string): string =>
    state === 'no-data' ? 'waits' : node === standby?.node ? 'standby' : 'spare'
  return copies
    .filter((copy) => !isReadySpare(copy))
    .map(({ node, role, state, text }) => [
      node,
      role === 'copy' ? state : role === 'spare' ? spareText(node, state) : role,
      shortDigests(text),
    ])
}

/** Names the spare hosts that are ready to replace a lost replica. The standby host is left out, since it has a section of its own. */
function spareLines({ copies, standby }: RecordDetail): readonly string[] {
  const nodes = copies.flatMap((copy) => (isReadySpare(copy) && copy.node !== standby?.node ? copy.node : []))
  return nodes.length === 0 ? [] : [`${nodes.join(', ')} could replace a lost copy`]
}

function isReadySpare({ role, state }: RecordDetail['copies'][number]): boolean {
  return role === 'spare' && state === 'ready'
}

function standbyLines({ standby }: RecordDetail): readonly string[] {
  if (standby === undefined) return []
  const { state, text, holder, ageMs, lacksMs, pauseMs, receivedBytes, space } = standby
  const figures = [
    ageMs !== null &&
      `the copy ${lacksMs === undefined ? `is ${lasting(ageMs)} old` : lackText({ ageMs, lacksMs }, holder)}`,
    state === 'filling' && receivedBytes !== null && `${sizeText(receivedBytes)} have arrived`,
    pauseMs !== null && `the last snapshot paused the project for ${lasting(pauseMs)}`,
  ].filter(Boolean)
  const pools = space.map(({ node, usedBytes, sizeBytes, pressure }) => {
    const size = sizeBytes === null ? '' : ` of ${sizeText(sizeBytes)}`
    return `the pool on ${node} uses ${sizeText(usedBytes)}${size}${pressure === 'none' ? '' : ', and cannot grow'}`
  })
  return [`${state}: ${text}`, figures.join('; '), ...pools].filter(Boolean)
}

function writesLines({ standby }: RecordDetail): readonly string[] {
  const writes = standby?.writes
  return writes === undefined ? [] : [`${writes.state}: ${writes.text}`, ...writes.lines]
}

function backupLines(project: ProjectDetail): readonly string[] {
  const { backups, data, summary } = project
  if (backups?.targets.length)
    return backupStatusLines({ ...backups, tasks: withAddresses(backups.tasks, project) })
  const hasData = data.some(({ scope }) => scope === 'local')
  return hasData ? [`none; see \`constellation projects backup ${summary.name} --help\``] : []
}

function followsLines({ follows }: ProjectDetail): readonly string[] {
  if (follows === undefined) return []
  const { source, path, text, refusals } = follows
  return [`${source}${path === '.' ? '' : `, ${path}`}: ${text}`, ...refusals]
}

function historyLines({ history, outcomes, rollout }: ProjectDetail): readonly string[] {
  const current = history.findLast(({ isCurrent }) => isCurrent)?.number ?? 0
  const rows = history.map(({ number, at, by, cause, isCurrent, hasFailed }) => {
    const outcome = outcomes.findLast(({ of }) => of === number)
    // A version has no deploy result if it came from a backup or the result has expired. It then counts as having run if it is older than the current one.
    const hasRun = outcome ? outcome.result === 'done' : number < current && !hasFailed
    const ended = hasRun
      ? 'replaced'
      : outcome && `${outcome.result === 'failed' ? 'failed: ' : ''}${explanationOf(outcome)}`
    const standing = rollout?.to === number ? rollout.step : isCurrent ? 'current' : undefined
    const result = hasFailed ? [standing ?? [], ended ?? 'failed'].flat().join(', ') : (standing ?? ended)
    return [String(number), localTime(at), by, cause, cell(result)]
  })
  return renderTable(['VERSION', 'MADE', 'BY', 'CAUSE', 'RESULT'], rows, 'no versions')
}

type MappedService = ServiceMap['services'][number]

/** The most hosts for which the table of services by hosts has a column each; more would not fit a terminal. */
const COLUMNS_MAX = 6

/** Draws a split project as a table of services by hosts, with an arrow to what each service depends on. */
function serviceMapRows(project: ProjectDetail): readonly (readonly string[])[] {
  const { hosts = [], services = [] } = project.serviceMap ?? {}
  if (services.length === 0) return []
  const title = ({ name, isJob }: MappedService): string => (isJob ? `${name} (job)` : name)
  const arrow = ({ needs }: MappedService): string =>
    needs.length === 0 ? '' : `-> ${needs.map(({ text }) => text).join(', ')}`
  if (hosts.length > COLUMNS_MAX)
    return services.flatMap((each) => [
      [title(each), arrow(each)],
      ...each.places.map((place) => [`  ${place.node}`, cellOf(place)]),
    ])
  return [
    ['SERVICE', ...hosts, services.some(arrow) ? 'DEPENDS ON' : ''],
    ...services.map((each) => [
      title(each),
      ...hosts.map((host) => cellOf(each.places.find(({ node }) => node === host))),
      arrow(each),
    ]),
  ]
}

function cellOf(place: MappedService['places'][number] | undefined): string {
  if (place === undefined) return '.'
  const text = ['ready', 'armed'].includes(place.state) ? place.name : `${place.name}: ${place.state}`
  return place.isStandby ? `(${text})` : `[${text}]`
}

/** Runs `projects export`, which prints a project's settings as Compose YAML. Only the YAML goes to standard output. */
export async function runExport(io: CliIo, name: string, options: ClientOptions): Promise<void> {
  const answer = await callHost<ExportAnswer>(await connect(options, io), pathOf(name, 'export'))
  printPossiblyStale(io, options, answer, ({ yaml }) => yaml.trimEnd().split('\n'))
  for (const note of answer.notes) io.note(note)
}
