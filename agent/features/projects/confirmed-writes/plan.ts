import { itemText } from '../../../../providers/projects/model/data-keys.ts'
import type { Wording } from '../../../../providers/projects/model/errors.ts'
import { addressOf } from '../../../../providers/projects/model/groups.ts'
import { lacksRoute } from '../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { liveVersions, versionOf } from '../../../../providers/projects/model/record.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { neededBy } from '../../../../providers/projects/schedule/dependencies.ts'
import { isAutomatic } from '../../../../providers/projects/schedule/standby/takeover.ts'
import { advice, longOptionOf, setTo, setting, textFor } from '../../../../providers/projects/spec/remedy.ts'
import type { ProjectsContext } from '../cluster/context.ts'
import type { DeployLoss } from '../contract/deploy/plan.ts'
import { knownItems } from '../planning/image-volumes.ts'
import type { DeployInquiry, ProjectInquiry } from '../planning/inquiry.ts'
import type { RefusalDraft } from '../planning/notes.ts'
import { type DeployChange, type DeployStep, forEachGroup } from '../planning/step.ts'
import { bypassedServices, coverageLines, coverageOf } from './coverage.ts'

/* `confirm_writes` holds HTTP answers until the standby has the data. This step says so in a plan, and `coverage.ts` finds what is covered. */

const OR_WITHOUT = advice`or deploy with ${setTo('confirmWrites', false)}`
const TOGETHER = advice`keep the routed services and all local data in one group, ${OR_WITHOUT}`

/** The deploy step that finds the HTTP routes whose writes would wait for the standby, and refuses `confirm_writes` if there is none. */
export const CONFIRM_WRITES: DeployStep = {
  inquire: forEachGroup(inquireCoverage),
  review: (inquiry, change) => ({ refusals: coverageRefusals(inquiry, change) }),
}

/** Finds out which writes would wait for the standby, if a service group has the setting `confirm_writes` or the deploy asks for it. */
async function inquireCoverage(
  { name, request, standby, analysis: { shape, refusals } }: DeployInquiry,
  { store }: ProjectsContext,
): Promise<Pick<DeployInquiry, 'coverage' | 'newBypasses'>> {
  const old = store.projects.values.get(name)
  const isRequested = standby.confirmsWrites ?? old?.standby?.writes
  if (!isRequested || refusals.length > 0) return {}
  const project = shape.split?.project ?? name
  const coverage = await coverageOf(request.bundle, project, shape)
  if (coverage === null) return {}
  const before = old && confirmsWrites(old) ? liveVersions(old).at(-1) : undefined
  const bundle = before && store.bundle(before.bundle)
  const accepted = before && bundle ? await bypassedServices(bundle, project, before.shape) : []
  const bypassed = await bypassedServices(request.bundle, project, shape)
  return { coverage, newBypasses: bypassed.filter((service) => !accepted.includes(service)) }
}

/** Returns the risks that a user must accept at a deploy: `confirm_writes` is deleted from the file, or a published port begins to bypass it. */
export function lostConfirmations(
  { analysis: { declared }, newBypasses = [] }: DeployInquiry,
  { old, next }: DeployChange,
): DeployLoss[] {
  const loss = (message: string): DeployLoss => ({
    key: 'confirm_writes',
    where: (declared?.confirmWrites ?? declared)?.where ?? longOptionOf('confirmWrites'),
    message,
  })
  if (confirmsWrites(next))
    return newBypasses.map((service) =>
      loss(
        textFor(
          { declared },
          advice`writes to the published port of "${service}" are not confirmed, so a takeover can lose them; to close that port, use ${setTo('unpublish', true)} or delete it from \`ports\``,
        ),
      ),
    )
  // Turning `confirm_writes` off needs no confirmation if the user typed a flag for it, or removes the standby, which has its own confirmation.
  return old && confirmsWrites(old) && next.standby?.isWanted && declared !== undefined
    ? [
        loss(
          `the writes of "${addressOf(next)}" are no longer confirmed, so a takeover can lose writes that were answered`,
        ),
      ]
    : []
}

/** Says that a pending rollback takes away the last route whose writes are confirmed, which a deploy refuses to do; null if it does not. */
export function unconfirmedByRollback(project: Project): string | null {
  const [from, to] = [project.current, project.rollout?.to].map((number) =>
    versionOf(project, number ?? null),
  )
  if (project.rollout?.step !== 'preparing' || !confirmsWrites(project) || !from || !to) return null
  return lacksRoute(to) && !lacksRoute(from)
    ? `"${addressOf(project)}" has no route, so its writes are not confirmed, and its standby does not take over by itself`
    : null
}

/** Refuses the setting `confirm_writes` for a service group that has no HTTP route whose writes could wait for the standby. */
function coverageRefusals({ coverage }: DeployInquiry, { next, version }: DeployChange): RefusalDraft[] {
  if (!confirmsWrites(next) || coverage === undefined || coverage.covered.length > 0) return []
  const { split, services } = version.shape
  const others = coverage.uncovered.length > 0 ? `. It does not cover ${coverage.uncovered.join('; ')}` : ''
  return [
    {
      where: null,
      message: advice`${setting('confirmWrites')} would cover nothing, since "${addressOf(next)}" has no route to a plain HTTP port${others}`,
      remedy:
        split && !services.some(({ isRouted }) => isRouted)
          ? TOGETHER
          : advice`add such a route, for example with ${setting('domains')}, ${OR_WITHOUT}`,
    },
  ]
}

/** Refuses `confirm_writes` if another service group has local data or passes requests on, since a response waits only for its own group's standby. */
export function* writesAcrossGroups(
  { groups }: ProjectInquiry,
  records: readonly Project[],
): Iterable<Wording> {
  const confirming = records.find(confirmsWrites)
  if (confirming === undefined) return
  for (const other of records.filter((each) => each !== confirming)) {
    const [inquiry, version] = [groups.find(({ name }) => name === other.name), liveVersions(other).at(-1)]
    if (inquiry === undefined || version === undefined) continue
    const item = knownItems(inquiry, version).find(({ scope }) => scope === 'local')
    const routed = version.shape.services.find(({ isRouted }) => isRouted)
    if (item !== undefined)
      yield advice`${setting('confirmWrites')} cannot cover what "${addressOf(confirming)}" may write to ${itemText(item.key)} in the group "${addressOf(other)}"; ${TOGETHER}`
    else if (routed !== undefined && neededBy(other, records).has(confirming))
      yield advice`${setting('confirmWrites')} cannot cover what the routed service "${routed.name}" writes to the group "${addressOf(confirming)}"; ${TOGETHER}`
  }
}

/** Returns the lines of a deploy plan that say what the setting `confirm_writes` guarantees and costs; none without that setting. */
export function promiseLines(
  { coverage }: DeployInquiry,
  { next, version }: DeployChange,
  cluster: Cluster,
): string[] {
  const { standby } = next
  if (standby?.writes === undefined) return []
  return [
    isAutomatic({ standby }, cluster)
      ? 'writes are confirmed: an automatic takeover loses no covered write that was answered'
      : 'writes are confirmed: a covered write is answered once the standby has it',
    ...coverageLines(coverage ?? null, version.shape.split !== undefined),
    `while the standby is away or too slow, writes are not confirmed, and a takeover ${isAutomatic({ standby }, cluster) ? 'needs your command' : 'loses them'}`,
    ...(cluster.survivesVoterLoss ? [] : [voterWarning(next, cluster)]),
  ]
}

/** Returns the guarantee of `confirm_writes` for the short deploy plan: each way to lose a write. The protected routes are left to `--verbose`. */
export function briefPromiseLines(next: Project, cluster: Cluster): string[] {
  return [
    'writes are confirmed, and slower; a takeover can lose only those that are not covered (see --verbose), or answered without the standby',
    ...(cluster.survivesVoterLoss ? [] : [voterWarning(next, cluster)]),
  ]
}

function voterWarning(next: Project, { pair, neededVoters = [] }: Cluster): string {
  const now = neededVoters.length > 0 ? `, now ${neededVoters.join(' or ')},` : ''
  const until = pair ? ` or you run \`sudo constellation projects takeover ${addressOf(next)}\`` : ''
  return `warning: losing the voter${now} stops writes even if it is only the standby, until it returns${until}`
}

function confirmsWrites({ standby }: Project): boolean {
  return standby?.isWanted === true && standby.writes !== undefined
}
