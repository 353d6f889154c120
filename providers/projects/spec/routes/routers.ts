/* The routers that the labels of a project declare, with the middlewares that decide who gets in. */

import { entriesOf, formulaIn } from '../../../compose/values.ts'
import { serviceName } from '../../../docker/catalog/translate.ts'
import { readLabels as readWishes } from '../../../docker/labels/labels.ts'
import { priorityOf } from '../../../traefik/document/duplicates.ts'
import {
  type RouterOutline,
  routerDigest,
  varyingRouterDigest,
} from '../../../traefik/logins/route-matching.ts'
import { isGuard } from '../../../traefik/syntax/guards.ts'
import { textsOf } from '../../../traefik/syntax/json.ts'
import { ownName } from '../../../traefik/syntax/references.ts'
import { DOMAIN_MIDDLEWARES, DOMAIN_ROUTERS } from '../../../traefik/targets/own-objects.ts'
import type { ServicePort } from '../../model/routing.ts'
import type { LoadedProject, LoadedService } from '../load.ts'
import { type Labelled, labelsOf, leavesOf, objectsOf, visibleServicesOf } from './declared.ts'
import { balancersOf } from './own-labels.ts'
import { suffixedName } from './route-labels.ts'

/** A router of a project's files, or the one that a routed service has by default. */
export interface FileRouter extends RouterOutline {
  /** The Compose service with its labels, and the names that this may have in the catalog. */
  readonly of: { readonly name: string; readonly inCatalog: readonly string[] }
  readonly where: string
  readonly digest: string
  readonly isV2: boolean
  /** Its rule has another value on each host. */
  readonly isVarying: boolean
  readonly priority: number
  /** Routers with the same text get their requests from the same connections. */
  readonly listener: string
  /** It only redirects, and so serves nothing. */
  readonly isRedirect: boolean
  /** The middlewares that its requests pass, with the members of the project's chains, and without its harmless definitions. */
  readonly named: readonly string[]
  /** Those of `named` that may decide who gets in. */
  readonly guards: readonly string[]
  /** Those of `guards` that the project defines. */
  readonly own: readonly string[]
  /** Those of `guards` that nothing defines. */
  readonly unknown: readonly string[]
  /** Those of `named` that come from `--middleware`. */
  readonly ofDomains: readonly string[]
  /** It is the router of a domain. */
  readonly isOfDomain: boolean
  readonly ports: readonly ServicePort[]
}

/** Tells whether an HTTP middleware that the project does not define may decide who gets in, or is defined nowhere. */
export type GuardJudge = (name: string) => Promise<'guard' | 'harmless' | 'unknown'>

/** Lists the HTTP and TCP routers of files that have the labels of their domains. */
export async function routersOf(loaded: LoadedProject, judge: GuardJudge): Promise<readonly FileRouter[]> {
  const objects = visibleServicesOf(loaded).flatMap(withDefaultRouter)
  const byKey = new Map(objects.map((each) => [each.key, each]))
  const routers: FileRouter[] = []
  for (const router of objects.filter(({ kind, section }) => kind === 'routers' && section !== 'udp')) {
    const { section, name, value, service } = router
    const labels = labelsOf(service)
    const balancer =
      value.service === undefined
        ? objects.find(
            (each) => each.service === service && each.section === section && each.kind === 'services',
          )
        : byKey.get(`${section}.services.${ownName(String(value.service))}`)
    const isOfDomain = labels.get(DOMAIN_ROUTERS)?.split(',').includes(name) === true
    const ofService = (section === 'http' && labels.get(DOMAIN_MIDDLEWARES)?.split(',')) || []
    const ofDomains = leavesOf(isOfDomain ? textsOf(value.middlewares) : ofService, section, byKey)
    const written = [...textsOf(value.middlewares), ...textsOf(balancer?.value.middlewares)]
    const leaves = [...new Set([...leavesOf(written, section, byKey), ...ofDomains])]
    const definitionOf = (each: string) => byKey.get(`${section}.middlewares.${each}`)?.value
    const named = leaves.filter((each) => isGuard(definitionOf(each) ?? { plugin: {} }))
    const kinds = await Promise.all(
      named.map((each) => (definitionOf(each) !== undefined || section === 'tcp' ? 'guard' : judge(each))),
    )
    const guards = named.filter((_, at) => kinds[at] !== 'harmless')
    const unknown = named.filter((_, at) => kinds[at] === 'unknown')
    const prefix = `traefik.${router.key}.`.toLowerCase()
    const own = [...entriesOf(service.tree, 'labels')].filter(([label]) =>
      label.toLowerCase().startsWith(prefix),
    )
    const varying = own
      .filter(([, tree]) => formulaIn(tree) !== undefined)
      .map(([label]) => label.toLowerCase())
    const of = { name: service.name, inCatalog: catalogNamesOf(loaded.project.name, service) }
    const entryPoints = textsOf(value.entryPoints)
    routers.push({
      ...{ section, of, entryPoints, named, guards, unknown, ofDomains, isOfDomain },
      service: of.inCatalog[0] ?? '',
      rule: String(value.rule ?? ''),
      where: own[0]?.[1].where ?? service.where,
      digest: varying.length > 0 ? varyingRouterDigest(section, name) : routerDigest(labels, section, name),
      isV2: value.ruleSyntax === 'v2',
      isVarying: varying.includes(`${prefix}rule`),
      priority: priorityOf(value),
      listener: JSON.stringify([section, entryPoints.toSorted(), value.tls !== undefined, value.parentRefs]),
      // A request that has come over HTTPS passes such a redirect.
      isRedirect:
        leaves.some((each) => definitionOf(each)?.redirectScheme !== undefined) &&
        value.tls === undefined &&
        entryPoints.length > 0 &&
        entryPoints.every((each) => /^(web|http)$/i.test(each)),
      own: guards.filter((each) => definitionOf(each) !== undefined),
      ports: section === 'http' ? portsOf(balancer?.service ?? service, value.service) : [],
    })
  }
  return routers
}

/** Returns the objects of a service's labels, with the HTTP router that it gets if it declares none. */
function withDefaultRouter(service: LoadedService): readonly Labelled[] {
  const declared = objectsOf(service)
  const isEnabled = service.labels.keys().some((label) => label.toLowerCase() === 'traefik.enable')
  const http = declared.filter(({ section }) => section === 'http')
  const hasDefault =
    http.length > 0 ? http.every(({ kind }) => kind !== 'routers') : isEnabled && declared.length === 0
  const implied = { key: 'http.routers.', section: 'http', kind: 'routers', name: '', value: {} }
  return hasDefault ? [...declared, { ...implied, service }] : declared
}

function catalogNamesOf(project: string, service: LoadedService): readonly string[] {
  const chosen = readWishes({ labels: Object.fromEntries(labelsOf(service)), ports: [] }).service
  if (chosen !== null) return [chosen]
  const labels = { 'com.docker.compose.project': project, 'com.docker.compose.service': service.name }
  return [serviceName({ labels, name: '' }), suffixedName(project, service.name)]
}

function portsOf(service: LoadedService, balancer: unknown): readonly ServicePort[] {
  return [...balancersOf(service)].flatMap(([port, name]) =>
    port !== null && (balancer === undefined || name === ownName(String(balancer)))
      ? { service: service.name, port }
      : [],
  )
}
