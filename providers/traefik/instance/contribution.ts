import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { abridged, parseBool } from '../../../runtime/text.ts'
import { LabelError } from '../errors.ts'
import { problem, type TraefikProblem } from '../problem.ts'
import { type Declared, declaredIn } from '../syntax/declared.ts'
import type { JsonObject } from '../syntax/json.ts'
import { isConfigLabel, isTraefikLabel, type Labels } from '../syntax/labels.ts'
import { ownName, referencesOf } from '../syntax/references.ts'
import { NEWEST_RELEASE } from '../syntax/schema.ts'
import { checkTargets } from '../targets/rules.ts'
import { complete, type InstanceContext, type InstanceOptions, type LeftOutRouter } from './defaults.ts'
import { faultsOf, lacksUsers } from './faults.ts'
import { type Loss, lossesOf } from './losses.ts'
import { type Mistake, misplacedGuards, readLabels } from './mistakes.ts'
import { labelsOf, placementOf, type TrafficPlacement } from './placement.ts'

/** What one instance adds to the document. */
export interface Contribution {
  readonly instance: CatalogInstance
  readonly labels: Labels
  /** Its objects. The load balancers have no servers yet. */
  readonly declared: readonly Declared[]
  /** The objects that mistakes have cost it, by key. */
  readonly lost: ReadonlyMap<string, Loss>
  readonly leftOut?: readonly LeftOutRouter[]
  /**
   * What defaults have decided: the keys of services that no label declares and of routers that name no service, and
   * "http.routers" if no label declares a router.
   */
  readonly implied: ReadonlySet<string>
  /** Its references such as `login@docker`, with the key of the object that has one and of the object that it may mean. */
  readonly suffixed: readonly { readonly name: string; readonly from: string; readonly to: string }[]
  /** The port on which its program listens, by load balancer. */
  readonly ports: ReadonlyMap<string, string>
  /** Its servers that may get traffic, by load balancer ("http.services.web"). */
  readonly servers: ReadonlyMap<string, readonly JsonObject[]>
  /** The host names to which its labels send Traefik, if it is a container. */
  readonly hostNames: readonly string[]
  readonly placement: TrafficPlacement
  /** Why it gets no traffic, for people; null if it does. */
  readonly excluded: string | null
  /** It stands in for instances that are gone, so its routers yield to all others. */
  readonly gone?: true
  readonly problems: readonly TraefikProblem[]
}

/** Most objects that one message names. */
const NAMED_MAX = 8
/** Labels that only Traefik's other providers read. */
const IGNORED = /^traefik\.(enable$|docker\.|swarm\.|consulcatalog\.|constraint-label)/i

/**
 * Turns the labels of one instance into configuration, as Traefik's Consul Catalog provider does. If the labels declare no
 * service or router, the instance gets one named like its service. A router without a rule gets Host(`name`). The instance
 * becomes the server. A mistake costs its label, and what would not be safe without it.
 * @param isGone the instance only stands in for one that has gone
 */
export function contributionOf(
  instance: CatalogInstance,
  options: InstanceOptions,
  isGone = false,
): Contribution {
  const labels = labelsOf(instance)
  const empty = { instance, labels, servers: new Map(), ports: new Map(), implied: new Set<string>() }
  const nothing = { ...empty, declared: [], lost: new Map(), suffixed: [], hostNames: [], placement: {} }
  try {
    if (!isEnabled(labels)) return { ...nothing, excluded: 'it is not exposed', problems: [] }
    return contribute({ ...empty, options, isGone, mistakes: [], leftOut: [], problems: [] })
  } catch (error) {
    if (!(error instanceof LabelError)) throw error
    const refused = problem('label', instance, error.label, `${error.message}. None of its labels are used.`)
    const excluded = `its labels were refused: ${error.label} ${error.message}`
    return { ...nothing, excluded, problems: [refused] }
  }
}

function contribute(work: InstanceContext): Contribution {
  const { instance, labels, servers, ports, implied, problems } = work
  const release = work.options.release ?? NEWEST_RELEASE
  const report = (code: TraefikProblem['code'], label: string, what: string) =>
    problems.push(problem(code, instance, label, what))
  const { config, mistakes, tooNew } = readLabels(labels, release)
  work.mistakes.push(...mistakes, ...misplacedGuards(labels, config))
  complete(config, work)
  const all = declaredIn(config)
  for (const { key, value } of all) {
    if (!lacksUsers(value) || mistakes.some(({ spoils }) => spoils === key)) continue
    work.mistakes.push({
      label: `traefik.${key}.basicauth.users`,
      message: 'is missing or empty',
      spoils: key,
    })
  }
  const hostNames = checkTargets(all, work)
  const lost = lossesOf(all, work)
  const declared = all.filter(({ key }) => !lost.has(key))
  for (const key of lost.keys()) servers.delete(key)
  const { placement, errors, unsure } = placementOf(labels)
  const excluded = unsure === null ? whyNoTraffic(instance, placement) : `${unsure.label} ${unsure.message}`
  if (excluded !== null) for (const key of servers.keys()) servers.set(key, [])

  reportUnused(work)
  for (const { label, message } of tooNew) report('version', label, `${message}. It is left out.`)
  for (const each of work.mistakes) {
    const { code = 'label', label, message, hints } = each
    const cost = costOf(each, lost)
    const brief = hints?.brief && { brief: `${hints.brief} ${cost}` }
    problems.push(problem(code, instance, label, `${message}. ${cost}`, { ...hints, ...brief }))
  }
  for (const each of errors) {
    report(
      'label',
      each.label,
      `${each.message}. ${each === unsure ? 'This instance gets no traffic' : 'It is left out'}.`,
    )
  }
  // These objects stay, for Traefik to show. It may also have a setting with which they work, such as core.defaultRuleSyntax.
  for (const object of declared) {
    const keys = lostWith(object.key, lost)
    const cost = keys.length === 0 ? '' : `. Left out for it: ${abridged(keys, NAMED_MAX)}.`
    for (const { code, at, message } of faultsOf(object, release))
      report(code, `traefik.${at}`, message + cost)
  }
  const suffixed = declared.flatMap(suffixedIn)
  return {
    instance,
    labels,
    declared,
    lost,
    ...(work.leftOut.length > 0 && { leftOut: work.leftOut }),
    implied,
    suffixed,
    ports,
    servers,
    hostNames,
    placement,
    excluded,
    problems,
  }
}

function costOf({ spoils }: Mistake, lost: ReadonlyMap<string, Loss>): string {
  const keys = lostWith(spoils, lost)
  return keys.length === 0 ? 'It is left out.' : `Left out with it: ${abridged(keys, NAMED_MAX)}.`
}

function lostWith(spoils: Mistake['spoils'], lost: ReadonlyMap<string, Loss>): string[] {
  return [...lost].flatMap(([key, { cause }]) => (cause.spoils === spoils ? [key] : []))
}

function suffixedIn({ key: from, section, kind, value }: Declared): Contribution['suffixed'] {
  return referencesOf(kind, value).names.flatMap(({ kind: target, name }) => {
    const to = `${section}.${target}.${ownName(name)}`
    // A chain `login` that has `login@docker` does not mean itself.
    return name === ownName(name) || to === from ? [] : [{ name, from, to }]
  })
}

function whyNoTraffic({ node, status, checks }: CatalogInstance, placement: TrafficPlacement): string | null {
  if (placement.drain === true) return 'constellation.drain says so'
  if (node.cordoned) return 'its node is cordoned'
  if (!node.alive) return 'its node has failed'
  if (status !== 'critical') return null
  const failed = checks.find((check) => check.status === 'critical')
  return failed === undefined
    ? 'it is critical'
    : `it is critical: check ${JSON.stringify(failed.name)} fails`
}

function reportUnused({ instance, labels, mistakes, problems }: InstanceContext): void {
  for (const label of labels.keys()) {
    if (!isTraefikLabel(label) || isConfigLabel(label) || IGNORED.test(label)) continue
    if (mistakes.some((each) => each.label === label)) continue
    const what = 'has no effect; read are traefik.enable, traefik.http, traefik.tcp, traefik.udp'
    problems.push(problem('unused', instance, label, what))
  }
}

function isEnabled(labels: Labels): boolean {
  let enabled = false
  for (const [label, text] of labels) {
    if (isConfigLabel(label)) enabled = true
    if (label.toLowerCase() !== 'traefik.enable') continue
    const value = parseBool(text)
    if (value === undefined) throw new LabelError(label, 'must be true or false')
    if (!value) return false
    enabled = true
  }
  return enabled
}
