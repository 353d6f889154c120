import { posix } from 'node:path'
import { isWritten, type Verdict } from '../../../../providers/projects/data/edits/comparison.ts'
import { holds } from '../../../../providers/projects/data/places.ts'
import { adding } from '../../../../providers/projects/model/amendment.ts'
import { splitKey } from '../../../../providers/projects/model/data-keys.ts'
import { projectOf } from '../../../../providers/projects/model/groups.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { excessOf, SHIP_LESS } from '../../../../providers/projects/spec/bounds.ts'
import { OVERRIDES } from '../../../../providers/projects/spec/file-names.ts'
import { pathBelow, tidy } from '../../../../providers/projects/spec/mounts.ts'
import { printable } from '../../../../providers/projects/spec/remark.ts'
import { Shipped } from '../../../../providers/projects/spec/shipped.ts'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { abridged } from '../../../../runtime/text.ts'
import type { ProjectsContext } from '../cluster/context.ts'
import { hasHosts } from '../cluster/level.ts'
import type { DeployPlan, PlanNote, Refusal } from '../contract/deploy/plan.ts'
import type { DeployInquiry, FolderFinding } from '../planning/inquiry.ts'
import { notesOf, type RefusalDraft } from '../planning/notes.ts'
import type { DeployStep } from '../planning/step.ts'
import { baseVersionOf, inquireEdits } from './inquiry.ts'
import { choiceOf } from './judging.ts'

/* What a plan says about the writable folders of a deploy. */

const NAMED_MAX = 10

/** The deploy step that compares writable bind-mounted folders with the live ones on the hosts, lists the edits, and refuses conflicts. */
export const APPLY_EDITS: DeployStep = {
  inquire: (whole, context) => inquireEdits(context, whole, context.signal),
  check: (inquiry, record, context) => ({
    edits: plannedEdits(inquiry),
    // No folder is refused while no host runs projects, since only such a host can say that it has the folder.
    refusals: hasHosts(context) ? editRefusals(context, inquiry, record) : [],
  }),
  review: (inquiry, { next }, { node }) => ({ notes: editNotes(inquiry, next, node) }),
}

/** Returns the files that a deploy will write or delete in the writable bind-mounted folders on the hosts. */
function plannedEdits({ edits }: DeployInquiry): NonNullable<DeployPlan['edits']> {
  return (edits?.findings ?? []).flatMap((finding) =>
    finding.kind === 'compared'
      ? [...finding.verdicts].flatMap(([path, change]) =>
          isWritten(change) ? { path: shown(finding.key, path), change } : [],
        )
      : [],
  )
}

/** Returns a folder that a service mounts and in which the deploy changes files, as the Compose file names it. */
export function editedFolderOf({ edits, analysis }: DeployInquiry, service: string): string | undefined {
  const edited = edits?.findings.find(
    (each) =>
      pathsWith(each, 'added', 'changed', 'deleted').length > 0 &&
      analysis.shape.data.some(({ key, services }) => key === each.key && services.includes(service)),
  )
  return edited && shown(edited.key)
}

/** Refuses files edited both locally and on a host, and folders whose files the project would lack. @param project its record after the deploy, if any */
function editRefusals(
  { store }: ProjectsContext,
  inquiry: DeployInquiry,
  project: Project | null,
): RefusalDraft[] {
  const { findings = [], baseBundle = '' } = inquiry.edits ?? {}
  const { bundle } = inquiry.request
  const main = store.projects.values.get(project ? projectOf(project) : inquiry.name)
  const isOutdated = findings.length > 0 && (baseVersionOf(main)?.bundle ?? '') !== baseBundle
  const excess = bundle.writable ? excessOf(bundle) : null
  return [
    ...unshipped(inquiry, project),
    ...findings.flatMap(conflictsIn),
    ...idleChoices(inquiry),
    ...(excess === null ? [] : [{ where: null, message: excess, remedy: SHIP_LESS }]),
    ...(isOutdated
      ? [{ where: null, message: 'another deploy has come between', remedy: 'deploy again' }]
      : []),
  ]
}

/** Notes which files of a deploy's writable folders differ from the live ones on the hosts and stay so, and what was not compared. */
function editNotes(inquiry: DeployInquiry, project: Project, node: string): PlanNote[] {
  const name = projectOf(project)
  const ofFinding = (finding: FolderFinding): PlanNote[] => {
    const [folder, hosts] = [shown(finding.key), finding.hosts.join(', ')]
    if (finding.kind === 'absent')
      return notesOf(
        'absent-folder',
        inquiry.edit === undefined &&
          `${folder} has no files here, so the live ones stay; to edit them, delete the empty folder or link, and put a checkout there or run \`${fetchCommand(inquiry, name, finding.key)}\``,
      )
    if (finding.kind === 'live')
      return notesOf(
        'live-folder',
        finding.hasChanged &&
          `${folder} is the live folder on ${finding.node}, so its edits are there already, and are copied nowhere; \`sudo constellation projects restart ${name}\` has the services read them`,
      )
    if (finding.kind !== 'compared') return []
    const kept = pathsWith(finding, 'kept')
    const skipped = finding.skipped.map((path) => shown(finding.key, path))
    const otherModes = finding.otherModes.map((path) => shown(finding.key, path))
    return [
      ...notesOf(
        'differing-file',
        kept.length > 0 &&
          `the live folder on ${hosts} keeps its own ${abridged(kept, NAMED_MAX)}; --overwrite PATH makes that as it is here`,
      ),
      ...notesOf(
        'skipped-file',
        otherModes.length > 0 &&
          `a deploy keeps the mode of ${abridged(otherModes, NAMED_MAX)}; run chmod with \`sudo constellation projects exec\``,
        skipped.length > 0 &&
          `links, logs and folders of data are neither compared nor copied: ${printable(abridged(skipped, NAMED_MAX))}`,
      ),
    ]
  }
  return [...(inquiry.edits?.findings ?? []).flatMap(ofFinding), ...unusedFolderNotes(inquiry, project, node)]
}

function fetchCommand({ analysis }: DeployInquiry, project: string, key: string): string {
  const [source = 'SERVICE:PATH'] = analysis.shape.services.flatMap(({ name, mounts = [] }) =>
    mounts.flatMap((mount) => (mount.key === key && !mount.subpath ? `${name}:${mount.target}` : [])),
  )
  return `sudo constellation projects cp ${[project, source, shown(key)].map(shellQuote).join(' ')}`
}

function conflictsIn(finding: FolderFinding): Refusal[] {
  const [folder, hosts] = [shown(finding.key), finding.hosts.join(', ')]
  if (finding.kind === 'unanswered') {
    const remedy = `try again later, or deploy without these edits: --keep-live ${shellQuote(folder)}`
    return [{ where: null, message: `${folder} has changed, but ${finding.reason}`, remedy }]
  }
  if (finding.kind !== 'compared') return []
  const [conflicts, blocked] = [pathsWith(finding, 'conflict'), pathsWith(finding, 'blocked')]
  const cause = finding.hasBase
    ? `changed both here and in the live folder on ${hosts}`
    : `different in the live folder on ${hosts}, and no earlier deploy tells which side has changed`
  const conflict = {
    where: null,
    message: `${abridged(conflicts, NAMED_MAX)}: ${cause}`,
    remedy: "keep the application's with --keep-live, or take yours with --overwrite",
    conflicts,
  }
  const obstacle = {
    where: null,
    message: `${abridged(blocked, NAMED_MAX)}: the live folder on ${hosts} has a link, a folder or a large file in the way, which no deploy replaces`,
    remedy: `remove that with \`sudo constellation projects exec\`, or add ${blocked.map((path) => `--keep-live ${shellQuote(path)}`).join(' ')}`,
  }
  return [...(conflicts.length > 0 ? [conflict] : []), ...(blocked.length > 0 ? [obstacle] : [])]
}

/** Refuses each `--overwrite` and `--keep-live` path that would have no effect, since the user would wrongly rely on it. */
function idleChoices({ request, analysis, edits, editedPaths = [] }: DeployInquiry): Refusal[] {
  const findings = edits?.ofProject
  if (findings === undefined || analysis.shape.services.length === 0) return []
  const judge = (option: '--overwrite' | '--keep-live', given: string): Refusal | [] => {
    const covers = (key: string, path = ''): boolean =>
      pathBelow(tidy(given), tidy(shown(key, path))) !== null
    const isKept = option === '--keep-live'
    const named = findings.filter(
      ({ key }) => covers(key) || pathBelow(splitKey(key).rest, tidy(given)) !== null,
    )
    const isMet = named.some((each) =>
      each.kind === 'compared'
        ? each.folder.files.some(({ path }) => covers(each.key, path))
        : isKept || each.kind === 'live' || each.kind === 'unanswered',
    )
    if (isMet || (isKept && request.filledFolders?.some(({ key }) => covers(key)))) return []
    const [why = 'it names no file that a deploy compares'] = named.flatMap((each) =>
      each.kind === 'uncompared' ? `${shown(each.key)} is not compared since ${each.reason}` : [],
    )
    return {
      where: null,
      message: `${option} ${printable(given)} has no effect: ${why}`,
      remedy: `leave it out, or name a compared file relative to the Compose file${isKept ? '' : '; `sudo constellation projects cp` writes other files'}`,
    }
  }
  // A script may always name the files that the web UI edits, also while they have no edit.
  const shipped = new Shipped(request.bundle)
  const editable = [
    ...editedPaths,
    '.env',
    ...OVERRIDES,
    ...request.bundle.composeFiles.map((file) => shipped.pathTo(file)),
  ]
  return [
    ...(request.overwrite ?? []).flatMap((path) =>
      editable.includes(tidy(path)) ? [] : judge('--overwrite', path),
    ),
    ...(request.keepLive ?? []).flatMap((path) => judge('--keep-live', path)),
  ]
}

/** Refuses a deploy that would start with an empty bind folder: the user's folder has files, but they are neither sent nor on the hosts already. */
function unshipped({ request, survey, edits, edit }: DeployInquiry, project: Project | null): Refusal[] {
  const homes: Project['homes'] = project?.homes ?? survey?.homes ?? []
  return (request.filledFolders ?? []).flatMap(({ key, where, message, remedy }): Refusal | [] => {
    const finding = edits?.findings.find((each) => each.key === key)
    const isOnHosts =
      project?.excluded?.some((each) => each.key === key && each.place !== undefined) ||
      (homes.length > 0 && homes.every(({ places, brings }) => Object.hasOwn({ ...places, ...brings }, key)))
    if (isOnHosts || finding?.kind === 'compared' || choiceOf(request, key, '') === 'keep') return []
    if (finding?.kind === 'live' && finding.folder && project && modeOf(project).hasDataPerCopy) return []
    const caveat = `${shown(key)} counts as configuration, so this deploy and later ones copy its files to the host`
    const mayCopy = finding?.kind === 'unknown' && finding.hosts.length === 0
    const toBeginEmpty = edit ? 'remove its files here' : `add --keep-live ${shellQuote(shown(key))}`
    return {
      where: where || null,
      message,
      remedy: finding ? `${remedy}; to begin empty, ${toBeginEmpty}` : remedy,
      ...(mayCopy && { amendment: { ...adding('--overwrite', shown(key)), caveat } }),
    }
  })
}

/** Warns of each bind folder beside the Compose file in which edits have no effect: deploys do not compare it, and the live data are elsewhere. */
function unusedFolderNotes(
  { request: { folder, filledFolders = [] }, edits }: DeployInquiry,
  project: Project,
  node: string,
): PlanNote[] {
  return filledFolders.flatMap(({ key, where }) => {
    const finding = edits?.findings.find((each) => each.key === key)
    if (finding !== undefined && !('reason' in finding)) return []
    const homes = project.homes.filter(({ places }) => key in places)
    const { rest } = splitKey(key)
    const place = homes.find((home) => home.node === node)?.places[key]
    // On the primary host, the folders of the btrfs pool are mounted at their original paths, so the user's folder is the live one.
    const isLive =
      folder !== undefined &&
      place !== undefined &&
      ((project.standby?.epochs.at(-1)?.isNamed && folder === project.folders?.[node]) ||
        holds(place, { path: posix.resolve(folder, rest) }))
    if (homes.length === 0 || isLive) return []
    const hosts = homes.map((home) => home.node).join(', ')
    const why = finding ? `, and is not compared since ${finding.reason}` : ''
    const remedy =
      finding?.kind === 'unknown'
        ? `if it is configuration, deploy once with --overwrite ${shellQuote(shown(key))}`
        : '`sudo constellation projects cp` copies files into the live one'
    const message = `the folder ${JSON.stringify(rest)} here is not the one that the project uses on ${hosts}${why}, so changes to it have no effect; ${remedy}`
    return [{ where: where || null, message, kind: 'unused-folder' }]
  })
}

function pathsWith(finding: FolderFinding, ...wanted: readonly Verdict[]): string[] {
  if (finding.kind !== 'compared') return []
  return [...finding.verdicts].flatMap(([path, verdict]) =>
    wanted.includes(verdict) ? shown(finding.key, path) : [],
  )
}

function shown(key: string, path = ''): string {
  return `./${posix.join(splitKey(key).rest, path)}`
}
