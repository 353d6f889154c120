import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { leaseKey, type SetRecords } from '../../../providers/roles/replication/records.ts'
import { jointWish, surveyAndPlan } from '../../../providers/roles/replication/survey.ts'
import type { ReplicationProblem } from '../../../providers/roles/replication/types.ts'
import { ROLE_CHECK } from '../../../providers/roles/verdict.ts'
import { roleWishOf } from '../../../providers/roles/wish.ts'
import type { Host } from '../../contract/host.ts'

/** A service with roles. */
export interface ServiceRoles {
  readonly service: string
  /** Null if its copies bring their tags themselves, as those of Patroni do. */
  readonly database: string | null
  readonly copies: readonly {
    readonly node: string
    readonly id: string
    readonly address: string
    readonly role: string | null
    readonly output: string
  }[]
  readonly replication: {
    readonly stage: string
    readonly dryRun: boolean
    readonly holder: string | null
    readonly steps: readonly string[]
    readonly waitingFor: string | null
    readonly problems: readonly ReplicationProblem[]
  } | null
}

type Means = Pick<Host, 'catalog' | 'reports' | 'client'>

/** The roles of one service or of all, with the plan that the holder of the lease would make now. */
export function rolesReport(
  only: string | undefined,
  host: Means,
  records: Pick<SetRecords, 'get'>,
  signal: AbortSignal,
): Promise<ServiceRoles[]> {
  const catalog = host.catalog.store
  const hasRole = (copy: CatalogInstance): boolean =>
    roleWishOf(copy.service).database !== null || tagOf(copy) !== null
  const names = (only === undefined ? [...catalog.services().keys()] : [only]).filter((name) =>
    catalog.instances(name).some(hasRole),
  )
  return Promise.all(
    names.map(async (service) => {
      const instances = catalog.instances(service)
      return {
        service,
        database:
          instances.map((copy) => roleWishOf(copy.service).database).find((each) => each !== null) ?? null,
        copies: instances.map(copyOf),
        replication: await replicationOf(service, host, records, signal),
      }
    }),
  )
}

async function replicationOf(
  service: string,
  { catalog, reports, client }: Means,
  records: Pick<SetRecords, 'get'>,
  signal: AbortSignal,
): Promise<ServiceRoles['replication']> {
  const wish = jointWish(catalog.store.instances(service))
  if (wish === null) return null
  const record = records.get(service) ?? null
  const plan = await surveyAndPlan({ service, wish, record }, { catalog: catalog.store, reports }, signal)
  const { view, knownLeader } = await client.read('stale')
  const session = view.kvGet(leaseKey(service))?.session
  return {
    stage: record?.stage ?? 'unformed',
    dryRun: wish.isDryRun,
    holder: (knownLeader && session && view.session(session)?.node) || null,
    steps: plan.steps.map(({ words }) => words),
    waitingFor: knownLeader || plan.steps.length === 0 ? plan.waiting : 'a quorum of the agents',
    problems: plan.problems.map(({ copy, text }) => ({ copy, text })),
  }
}

function copyOf(copy: CatalogInstance): ServiceRoles['copies'][number] {
  const { node, service, checks } = copy
  const [tunnel] = service.tunnels ?? []
  const { address, port } = service.port === 0 && tunnel !== undefined ? tunnel : service
  const output = checks.find(({ type }) => type === ROLE_CHECK)?.output ?? ''
  return {
    node: node.record.name,
    id: service.id,
    address: formatHostPort({ host: address || node.record.address, port }),
    ...(node.alive ? { role: tagOf(copy), output } : { role: null, output: 'its host does not answer' }),
  }
}

/** Returns the role that the tags of a copy give it: `primary`, `replica` or null. */
export function tagOf({ service: { tags } }: CatalogInstance): string | null {
  if (tags.includes('primary') || tags.includes('master')) return 'primary'
  return tags.includes('replica') ? 'replica' : null
}
