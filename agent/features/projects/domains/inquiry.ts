import { isDeepStrictEqual } from 'node:util'
import { lostMiddlewares, takenDomains } from '../../../../providers/projects/domains/claims.ts'
import { portsToUnpublish } from '../../../../providers/projects/domains/publishing.ts'
import { resolveDomain } from '../../../../providers/projects/domains/resolve.ts'
import { keptMiddlewaresOf, NO_GUARDS } from '../../../../providers/projects/model/guards.ts'
import { isRemoved, routingOf } from '../../../../providers/projects/model/record.ts'
import { DOMAINS_MAX, middlewaresOf, type Routing } from '../../../../providers/projects/model/routing.ts'
import type { ProjectShape } from '../../../../providers/projects/model/version.ts'
import { type Analysis, loadBundle } from '../../../../providers/projects/spec/analyse.ts'
import { isolationOf } from '../../../../providers/projects/spec/isolation.ts'
import type { LoadedProject, LoadedService } from '../../../../providers/projects/spec/load.ts'
import { Remarks } from '../../../../providers/projects/spec/remark.ts'
import { advice, longOptionOf, setting } from '../../../../providers/projects/spec/remedy.ts'
import { servesHost } from '../../../../providers/projects/spec/routes/own-labels.ts'
import { applyRouting } from '../../../../providers/projects/spec/routes/routed-files.ts'
import { portlessFronts } from '../../../../providers/projects/spec/routes/web-ports.ts'
import type { DomainSpec } from '../../../../providers/projects/spec/settings/domain.ts'
import type { ProjectSettings } from '../../../../providers/projects/spec/settings/project-settings.ts'
import { compareText } from '../../../../runtime/text.ts'
import { analyseFiles } from '../compose/reading.ts'
import type { Refusal } from '../contract/deploy/plan.ts'
import { type DeployInquiry, settingsOf } from '../planning/inquiry.ts'
import type { DeployStep, InquiryContext } from '../planning/step.ts'
import { keepFrontProxy, takenBehindProxy } from './own-proxy.ts'
import {
  checkRoutedPorts,
  noteEnded,
  noteRepublished,
  noteUnserved,
  offerUnpublishing,
  plannedDomains,
  unreachable,
} from './remarks.ts'

/* The domains of a project, and the guards (logins, closed ports) of its routes. Begin with this step, and then read `guards.ts`. */

/** The deploy step that adds Traefik routes for the project's domains to its services, and refuses a domain that could not be served. */
export const ROUTE_DOMAINS: DeployStep = {
  inquire: routeDomains,
  check: (inquiry, _, context) => {
    const taken = takenDomains(inquiry.name, inquiry.analysis.shape, context.store.projects.values.values())
    const refusals = [
      ...taken.map((each) => ({ ...each, where: null }) as Refusal),
      ...unreachable(context, inquiry),
    ]
    return { ...inquiry.domains.plan, refusals }
  },
}

async function routeDomains(
  inquiry: DeployInquiry,
  context: InquiryContext,
): Promise<Pick<DeployInquiry, 'analysis' | 'domains'>> {
  const { name, request, analysis: plain, decryption } = inquiry
  const [{ bundle }, { declared }, asked] = [request, plain, settingsOf(inquiry)]
  const old = context.store.projects.values.get(name)
  const before = routingOf(old)
  const remarks = new Remarks()
  const unrouted = () => ({ analysis: addRemarks(plain, remarks), domains: { plan: {}, before } })
  if (decryption.refusals.length > 0) return unrouted()
  const read = (routing: Routing): Promise<Analysis> => analyseFiles(inquiry, context, routing)
  const specs = domainsAfter(before, asked, remarks)
  const ended = before?.domains.filter((each) => !specs.some((spec) => spec.name === each.name)) ?? []
  if (ended.length > 0 && plain.shape.services.length > 0)
    noteEnded(ended, lastingServices(await loadBundle(bundle, name), plain.shape), remarks)
  // For settings in the Compose file, the deploy plan lists a removed middleware as a loss, so no note about it is added here.
  const guards = context.store.guardsOf(name)
  // A new project with the name of a removed one does not inherit the old `--middleware` list for domains that the removed one did not have.
  const inForce = old === undefined || isRemoved(old) ? { ...guards, middlewares: [] } : guards
  const middlewares = middlewaresAfter(
    declared ? undefined : before,
    asked.middlewares === null ? [] : asked.middlewares,
    specs,
    remarks,
    inForce,
  )
  // A domain that is added again, as after the project's removal, gets its earlier `--unpublish` setting back along with its middlewares.
  const unpublish = asked.unpublish ?? (declared || before ? undefined : guards.unpublish)
  if (specs.length === 0) noteRepublished(before, plain.shape, remarks)
  else if (isolationOf(old) !== undefined)
    remarks.refuse(
      '',
      'a restored copy gets no routes',
      advice`leave out ${setting('domains')}, or deploy under a new name`,
    )
  if (specs.length === 0 || plain.shape.services.length === 0 || remarks.refusals.length > 0)
    return unrouted()

  const loaded = await loadBundle(bundle, name)
  const services = lastingServices(loaded, plain.shape)
  // A domain loses the port that the Compose file no longer names. A port that a deploy chose automatically stays, so the domain keeps its target.
  const kept = (before?.domains ?? []).filter(({ isPortChosen }) =>
    declared ? isPortChosen : !asked.removedDomains?.includes('all'),
  )
  // The user's Traefik labels keep routing a domain only if it is new and needs no `unpublish` or middleware. Replacing them could lose its HTTPS.
  const unlabelled = specs.filter(
    (spec) =>
      unpublish ||
      middlewaresOf({ middlewares }, spec.name).length > 0 ||
      before?.domains.some((each) => each.name === spec.name) ||
      !leaveToLabels(spec, services, remarks),
  )
  if (unlabelled.length === 0) noteRepublished(before, plain.shape, remarks)
  const isNamed = ({ name, port }: DomainSpec): boolean =>
    port !== undefined || kept.some((each) => each.name === name)
  const images = unlabelled.every(isNamed) ? [] : portlessFronts(services).map(({ image }) => image)
  const held = await context.heldImages(images, context.signal)
  const imagePorts = new Map([...held].map(([image, all]) => [image, all[0]?.ports ?? []]))
  const domains = unlabelled.flatMap((spec) => {
    const route = resolveDomain(
      spec,
      kept.find((each) => each.name === spec.name),
      services,
      imagePorts,
    )
    if (!('message' in route)) return route
    const line = declared?.domains?.value.find(({ value }) => value.name === spec.name)
    remarks.refuse(route.where || (line?.where ?? ''), route.message, route.remedy, route.amendment)
    return []
  })
  if (domains.length === 0 || domains.length < unlabelled.length) return unrouted()

  const routingWith = (choice: boolean | undefined): Routing => ({
    domains,
    ...(middlewares.length > 0 && { middlewares }),
    ...(choice !== undefined && { unpublish: choice }),
    unpublished: [
      ...portsToUnpublish(domains, services, choice),
      ...(choice ? takenBehindProxy(name, domains, services, context.store.projects.values) : []),
    ],
  })
  const routing = routingWith(unpublish ?? (declared ? undefined : before?.unpublish))
  const analysis = await read(routing)
  const routed = lastingServices(applyRouting(loaded, { ...plain.shape, routing }), plain.shape)
  const hasTunnels = context.reachesUnpublished()
  checkRoutedPorts(routing, { written: services, routed, hasTunnels }, remarks)
  noteRepublished(before, analysis.shape, remarks)
  const closed = routingWith(true)
  const mayOffer =
    routing.unpublish === undefined && !isDeepStrictEqual(closed.unpublished, routing.unpublished)
  const unpublishable = mayOffer
    ? offerUnpublishing((await read(closed)).shape, routed, hasTunnels, remarks)
    : []
  const survey = await context.surveyDomains(name, domains, context.signal)
  noteUnserved(analysis.shape, survey, remarks)
  if (survey.behindProxy === 'here') keepFrontProxy(routing, services, remarks)
  const planned = plannedDomains(domains, before, survey, remarks)
  return {
    analysis: addRemarks(analysis, remarks),
    domains: {
      plan: {
        domains: planned,
        unpublishable: [...unpublishable],
        ...(survey.behindProxy && { behindProxy: true }),
      },
      before,
    },
  }
}

/** Adds a note and returns true if the user's own Traefik labels already route a domain that was given without a service or port. */
function leaveToLabels(spec: DomainSpec, services: readonly LoadedService[], remarks: Remarks): boolean {
  const routing = services.find((each) => servesHost(each, spec.name))
  if (routing === undefined || (spec.service ?? spec.port) !== undefined) return false
  remarks.note(routing.where, `your labels route ${spec.name}, and decide about its HTTPS`, '', {
    kind: 'labelled-domain',
    subject: spec.name,
  })
  return true
}

/** Returns the domains that the project is to have, sorted by name. */
function domainsAfter(
  before: Routing | undefined,
  { domains, removedDomains = [], unpublish }: ProjectSettings,
  remarks: Remarks,
): readonly DomainSpec[] {
  const specs = new Map<string, DomainSpec>(before?.domains.map(({ name }) => [name, { name }]))
  // Removing a domain that the project does not have is no error, because a script may repeat its command.
  for (const name of removedDomains.filter((each) => each !== 'all'))
    if (!specs.delete(name))
      remarks.note('', `the project has no domain "${name}" to remove`, '', { kind: 'domain-ends' })
  if (removedDomains.includes('all')) specs.clear()
  const added = domains ?? []
  for (const spec of added) {
    if (added.some((other) => other.name === spec.name && !isDeepStrictEqual(other, spec)))
      remarks.refuse('', `"${spec.name}" is given twice`, 'give each port a name of its own')
    specs.set(spec.name, spec)
  }
  if (specs.size > DOMAINS_MAX)
    remarks.refuse('', `a project has at most ${DOMAINS_MAX} domains`, 'route more with Traefik labels')
  if (specs.size === 0 && unpublish)
    remarks.refuse(
      '',
      advice`${setting('unpublish')} applies to the ports of domains, and the project has none`,
      advice`add ${setting('domains', 'NAME')}`,
      { drop: [{ option: longOptionOf('unpublish') }] },
    )
  return [...specs.values()].sort((a, b) => compareText(a.name, b.name))
}

function lastingServices({ services }: LoadedProject, shape: ProjectShape): readonly LoadedService[] {
  return shape.services
    .flatMap(({ name, isJob }) => (isJob ? [] : (services.get(name) ?? [])))
    .filter(({ replicas }) => replicas > 0)
}

/** Returns the analysis of a project's Compose files with further refusals and notes added. */
export function addRemarks(analysis: Analysis, { refusals, notes }: Remarks): Analysis {
  return { ...analysis, refusals: [...analysis.refusals, ...refusals], notes: [...analysis.notes, ...notes] }
}

/**
 * Returns the `--middleware` entries that apply after a deploy. A removed domain that is added again gets its earlier middlewares back.
 * @param asked the entries that the deploy requests; undefined if it does not mention middlewares
 */
function middlewaresAfter(
  before: Routing | undefined,
  asked: readonly string[] | undefined,
  domains: readonly { readonly name: string }[],
  remarks: Remarks,
  guards = NO_GUARDS,
): readonly string[] {
  const applies = (entry: string): boolean =>
    domains.some(({ name }) => middlewaresOf({ middlewares: [entry] }, name).length > 0)
  for (const entry of asked?.filter((each) => !applies(each)) ?? [])
    remarks.refuse(
      '',
      `the middleware "${entry}" applies to no domain of the project`,
      advice`add ${setting('domains', 'NAME')}, or name it in the "middlewares" label of a router`,
    )
  const listed = asked ?? before?.middlewares ?? guards.middlewares
  const returning = (asked ? [] : domains)
    .filter(({ name }) => middlewaresOf({ middlewares: listed }, name).length === 0)
    .flatMap(({ name }) => keptMiddlewaresOf(guards, name).map((each) => `${name}=${each}`))
  const middlewares = [...new Set([...listed, ...returning])].filter(applies)
  for (const loss of lostMiddlewares(before, { domains, middlewares }))
    remarks.note('', loss, '', { kind: 'middleware-ends' })
  return middlewares
}
