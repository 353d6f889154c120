import { isDeepStrictEqual } from 'node:util'
import type { Amendment } from '../../../../providers/projects/model/amendment.ts'
import { groupsOf, projectOf } from '../../../../providers/projects/model/groups.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import { claimPorts } from '../../../../providers/projects/model/ports/claims.ts'
import { overlaps, parseRanges, rangeText } from '../../../../providers/projects/model/ports/ranges.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import {
  isRemoved,
  liveVersions,
  newestShapeOf,
  without,
} from '../../../../providers/projects/model/record.ts'
import { advice, amending, setting, wordedRefusal } from '../../../../providers/projects/spec/remedy.ts'
import { BadValue, FORWARDED_PORTS } from '../../../../providers/projects/spec/settings/kinds.ts'
import { listed } from '../../../../runtime/words.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import type { ProjectsContext } from '../cluster/context.ts'
import type { PlanNote } from '../contract/deploy/plan.ts'
import type { PortDetail } from '../contract/schemas.ts'
import { type DeployInquiry, type ProjectInquiry, settingsOf } from '../planning/inquiry.ts'
import { notesOf, type RefusalDraft } from '../planning/notes.ts'
import type { DeployChange, DeployDecision, DeployStep } from '../planning/step.ts'
import { portDetails } from './detail.ts'
import { BARE_SETTING, completionOf, spareAddresses } from './remedies.ts'
import { addressFlag, guessText, mayHaveAddress } from './texts.ts'

/** How many addresses a plan proposes. The command line takes the first at which no device answers. */
const ADDRESS_GUESSES = 3

/** Records which published ports the floating address forwards, and says in the plan what becomes of each port. */
export const FORWARD_PORTS: DeployStep = { amend: recordForwarding, complete: addPorts }

/** Records which of a project's ports the floating address forwards. A project older than the cluster's support for this forwards none by default. */
function recordForwarding(
  inquiry: DeployInquiry,
  { next: record }: DeployChange,
  { store, levels, clusterOf }: ProjectsContext,
): Project {
  const stored = store.projects.values.get(projectOf(record))
  const main = stored === undefined || isRemoved(stored) ? undefined : stored
  const isDefault = main ? main.forwardsByDefault : levels.refusal(LEVEL.forwardedPorts) === null
  const { forward: asked = main?.forward } = settingsOf(inquiry)
  const forward = asked ?? []
  const next: Project = {
    ...without(record, 'forward', 'forwardsByDefault'),
    ...(isDefault && { forwardsByDefault: true }),
    ...(forward.length > 0 && { forward }),
  }
  return claimPorts(next, clusterOf().projects)
}

/** Adds to a deploy plan whether and how each published port is forwarded, or refuses an invalid `--forward`. */
function addPorts(
  inquiry: ProjectInquiry,
  decision: DeployDecision,
  context: ProjectsContext,
): DeployDecision {
  const { answer: plan } = decision
  const refusals = [
    ...plan.refusals,
    ...forwardRefusals(inquiry).map((each) => wordedRefusal(inquiry.analysis, each)),
  ]
  if (refusals.length > 0) return { answer: { ...plan, refusals, confirmation: null } }
  const { projects } = context.clusterOf()
  const written = [decision.project ?? [], decision.groups ?? []].flat()
  const after = recordsAfter(inquiry.name, projects, written)
  const floating = context.floating()
  // The command line adds an address to the command that was typed. For a file with settings, the line itself has to name one.
  const completion = inquiry.analysis.declared
    ? { ...completionOf(context), deploying: BARE_SETTING.deploying }
    : BARE_SETTING
  const isMissedAtFloating = (port: PortDetail): boolean => floating.length > 0 && couldFollow(port)
  const portsAmong = (all: readonly Project[]): PortDetail[] => {
    const own = groupsOf(inquiry.name, all)
    const matters = (port: PortDetail): boolean => isMissedAtFloating(port) || own.some(movesByItself)
    return portDetails(own, all, floating, completion).map((port) => ({
      ...port,
      isNotable: port.staysBehind ? matters(port) : port.addresses.length + port.advice.length > 0,
    }))
  }
  const before = portsAmong(projects)
  const isOptionChanged = plan.settings?.some(({ key }) => key === 'forward') === true
  const ports = portsAmong(after).map((port) => {
    const isNews = port.isNotable === true && !before.some((each) => isDeepStrictEqual(each, port))
    return { ...port, isNotable: isOptionChanged || isMissedAtFloating(port) || isNews }
  })
  const notes = [...plan.notes, ...endingNotes(before, ports)]
  const ownAddresses = inquiry.analysis.declared
    ? []
    : addressAmendments(groupsOf(inquiry.name, after), ports, context)
  return {
    ...decision,
    answer: {
      ...plan,
      notes,
      ...(ports.length > 0 && { ports }),
      ...(ownAddresses.length > 0 && { ownAddresses }),
    },
  }
}

/** Tells whether a port stays behind that could follow its project. No address leads to a port that is bound to another. */
function couldFollow({ staysBehind, cause }: PortDetail): boolean {
  return staysBehind && cause !== 'bound'
}

/** Returns the records of all projects as they will be once the rollout of the project `name` has ended. */
function recordsAfter(
  name: string,
  projects: readonly Project[],
  written: readonly Project[],
): readonly Project[] {
  return [...new Map([...projects, ...written].map((each) => [each.name, each])).values()].map((each) =>
    projectOf(each) === name ? { ...each, current: each.rollout?.to ?? each.current, rollout: null } : each,
  )
}

/** Says which ports of a service group will stay behind when another host takes over, such as "53/udp stays behind"; null if none will. */
export function leftPortsText(next: Project, { clusterOf, floating }: ProjectsContext): string | null {
  const all = recordsAfter(projectOf(next), clusterOf().projects, [next])
  const own = all.filter(({ name }) => name === next.name)
  const left = portDetails(own, all, floating()).filter(({ staysBehind }) => staysBehind)
  const names = new Set(
    left.map(({ port, service }) => (parseRanges(port).length > 0 ? port : `any port of "${service}"`)),
  )
  return names.size === 0 ? null : `${listed([...names])} ${names.size === 1 ? 'stays' : 'stay'} behind`
}

/** Returns the options with which the ports that stay behind would follow their groups, once for each of a few addresses. */
function addressAmendments(
  groups: readonly Project[],
  ports: readonly PortDetail[],
  context: ProjectsContext,
): Amendment[] {
  const leaves = (group: Project): boolean =>
    ports.some(
      (port) => couldFollow(port) && newestShapeOf(group)?.services.some(({ name }) => name === port.service),
    )
  const needy = groups.filter((each) => leaves(each) && movesByItself(each) && mayHaveAddress(each))
  const spare = needy.length === 0 ? [] : spareAddresses(context)
  return Array.from({ length: ADDRESS_GUESSES }, (_, first) => spare.slice(first, first + needy.length))
    .filter((addresses) => needy.length > 0 && addresses.length === needy.length)
    .map((addresses) => ({
      ...amending(...needy.map((group, at) => addressFlag(group, addresses[at]))),
      caveat: addresses.map(guessText).join('; '),
    }))
}

/** Returns a deploy plan's note about the ports that the floating address has forwarded to the project, and that are no longer published. */
function endingNotes(before: readonly PortDetail[], after: readonly PortDetail[]): PlanNote[] {
  const published = after.flatMap(({ port }) => parseRanges(port))
  const ending = before
    .filter(({ addresses }) => addresses.length > 0)
    .flatMap(({ port }) => parseRanges(port))
    .filter((range) => !published.some((each) => overlaps(each, range)))
  return notesOf(
    'port-ends',
    ending.length > 0 && `clients will no longer reach the project at ${ending.map(rangeText).join(', ')}`,
  )
}

/** Tells whether the cluster may move a project on its own. A new project has no data yet, so its Compose files tell if data will tie it to a host. */
function movesByItself(record: Project): boolean {
  const hasData = liveVersions(record).some(({ shape }) => shape.data.some(({ scope }) => scope === 'local'))
  return record.standby?.isWanted === true || (!hasData && modeOf(record).isRelocatable)
}

function forwardRefusals(inquiry: ProjectInquiry): readonly RefusalDraft[] {
  const [{ analysis }, forward] = [inquiry, settingsOf(inquiry).forward ?? []]
  if (forward.length === 0 || analysis.shape.services.length === 0) return []
  const where = analysis.declared?.forward?.where ?? null
  try {
    FORWARDED_PORTS.parse(forward.join())
  } catch (error) {
    if (!(error instanceof BadValue)) throw error
    return [{ where, message: advice`the value of ${setting('forward')} is wrong`, remedy: error.message }]
  }
  const published = analysis.shape.services.flatMap((service) => service.published ?? [])
  const unknown = forward.filter((entry) => {
    const ranges = parseRanges(entry)
    return ranges.length > 0 && !ranges.some((range) => published.some((each) => overlaps(each, range)))
  })
  if (unknown.length === 0) return []
  const remedy =
    published.length === 0
      ? advice`publish the port under "ports", or leave out ${setting('forward')}`
      : advice`give ${setting('forward')} the ports of the host: ${published.map(rangeText).join(', ')}`
  return [{ where, message: `the project publishes no port ${unknown.join(' or ')}`, remedy }]
}
