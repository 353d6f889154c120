import type { Catalog, CatalogInstance } from '../../../discovery/catalog/types.ts'
import { NODE_MAINTENANCE, serviceMaintenanceId } from '../../../discovery/health/maintenance.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import {
  type AlertSource,
  type Cause,
  newsAfter,
  type Situation,
} from '../../../providers/notify/incidents/situation.ts'
import type { Told } from '../../../providers/notify/outbox/records.ts'
import { parseBool } from '../../../runtime/text.ts'
import { visible } from '../../../runtime/visible-text.ts'
import { counted, listed } from '../../../runtime/words.ts'
import { idOfAll } from '../../findings/copies.ts'
import type { Diagnosis } from '../../findings/diagnosis.ts'
import type { Finding } from '../../findings/finding.ts'
import type { Findings } from '../../findings/findings.ts'
import { shownTo } from '../../findings/readers.ts'

/** A side without a quorum cannot know whether the others are dead or it is cut off itself. */
const ABOUT_OTHERS = ['host-failed', 'host-suspect', 'voter-silent']
/** Each further node of such a side reports these about itself. */
const WITHOUT_QUORUM = ['no-leader', 'catching-up', 'catalogue-incomplete']
/** An operator has asked for these. */
const ON_PURPOSE = ['no-server']
/** What only another node knows is fetched about every 15 s, or 25 s after a look just too early. */
const VIEW_LAG_MS = 26_000

interface Cluster {
  readonly findings: Pick<Findings, 'subscribe'>
  readonly catalog: Pick<Catalog, 'node' | 'instances'>
  readonly membership: Pick<Membership, 'members'>
}

/** The findings as a sender of notifications needs them. @param toldBefore set without a quorum: what the cluster had told */
export function alertSource(cluster: Cluster, toldBefore: readonly Told[] | null): AlertSource {
  const isNews = newsAfter(toldBefore ?? [])
  let latest: Diagnosis | null = null
  return {
    watch: (listener) =>
      cluster.findings.subscribe((diagnosis) => {
        // Readers of the outbox need no right on projects.
        latest = shownTo(diagnosis, () => false)
        listener()
      }),
    situation() {
      if (latest === null) return null
      const { findings, hidden } = latest
      const all = [...findings, ...hidden]
      // What was told about all copies of a service lasts while one of them fails.
      const failing = all.filter(({ severity, service }) => severity === 'fail' && service !== null)
      const present = new Set([...all.map(({ id }) => id), ...failing.map(idOfAll)])
      const unsaid = [...ABOUT_OTHERS, ...(present.has('no-quorum') ? WITHOUT_QUORUM : [])]
      const effects = Map.groupBy(hidden, ({ cause }) => cause)
      const causes = findings
        .filter(({ code }) => !ON_PURPOSE.includes(code))
        .filter((each) => toldBefore === null || (isNews(each) && !unsaid.includes(each.code)))
        .map((each) => causeOf(each, effects.get(each.id) ?? [], cluster))
      return { causes, present, standing: standingIn(cluster, new Set(all.map(idOfAll))) }
    },
  }
}

function causeOf(found: Finding, hidden: readonly Finding[], { catalog }: Cluster): Cause {
  const { id, code, severity, node, service, remedy } = found
  const record = code === 'host-failed' ? catalog.node(node ?? '')?.record : undefined
  const names = [...new Set([...(record?.services.values() ?? [])].map(({ name }) => name))].sort()
  const byFate = Map.groupBy(names, (name) =>
    catalog.instances(name).every(({ status }) => status === 'critical')
      ? 'down with it'
      : 'still served elsewhere',
  )
  const services = [...byFate].map(
    ([fate, all]) => `${counted(all.length, 'service')} ${fate}: ${listed(all.map((name) => `"${name}"`))}`,
  )
  const effects = [...services, ...hidden.map(seenOf)].map(visible)
  return {
    id,
    code,
    severity,
    node,
    service,
    seen: visible(seenOf(found)),
    ...(code === 'check-failing' && found.summary && { headline: visible(found.summary) }),
    remedy: visible(remedy),
    effects,
    lagMs: found.toldBy === undefined ? 0 : VIEW_LAG_MS,
  }
}

/** Adds what `doctor` shows beside the text, such as which one "this node" is. */
function seenOf({ code, node, seen }: Finding): string {
  if (code === 'no-quorum') return `no quorum, so nothing can be written: ${seen}`
  return node === null || seen.includes(node) ? seen : `${node}: ${seen}`
}

/** @param wrong `idOfAll` of each finding */
function standingIn({ catalog, membership }: Cluster, wrong: ReadonlySet<string>): Situation['standing'] {
  const members = Map.groupBy(
    membership.members().filter(({ status }) => status !== 'left'),
    ({ name }) => name,
  )
  const onNode: Situation['standing'] = (told) => {
    const { code, node, service } = told
    // The node of an unfinished reboot is drained, which is the very thing to tell.
    if (node === null || code === 'reboot-unfinished') return 'watched'
    const host = catalog.node(node)
    const isAlive = members.get(node)?.some(({ status }) => status === 'alive')
    if (code === 'host-failed' && isAlive !== false) return isAlive ? 'watched' : 'removed'
    if (host?.cordoned || host?.record.checks.has(NODE_MAINTENANCE)) return 'silenced'
    if (isAlive === false) return 'unseen'
    if (!host) return 'removed'
    if (service === null) return 'watched'
    const instances = catalog.instances(service).filter((each) => each.node.record.name === node)
    const paused = instances.filter((each) => host.record.checks.has(serviceMaintenanceId(each.service.id)))
    if (instances.length === 0) {
      if (!catalog.instances(service).some(runsOnce)) return 'removed'
      // The one copy has moved to another host, and may have taken its fault along.
      return wrong.has(idOfAll(told)) ? 'unseen' : 'watched'
    }
    return paused.length === 0 ? 'watched' : paused.length === instances.length ? 'silenced' : 'unseen'
  }
  return (told) => {
    if (told.service === null || told.id !== idOfAll(told)) return onNode(told)
    const ofCopies = catalog
      .instances(told.service)
      .map(({ node }) => onNode({ ...told, node: node.record.name }))
    return (['watched', 'unseen', 'silenced'] as const).find((each) => ofCopies.includes(each)) ?? 'removed'
  }
}

function runsOnce({ service }: CatalogInstance): boolean {
  return parseBool(service.labels?.['constellation.run-once'] ?? '') === true
}
