import { isLike } from '../../../consensus/records/json.ts'
import type { Catalog, CatalogInstance } from '../../../discovery/catalog/types.ts'
import { isUnknownReport, type NodeReports } from '../../../discovery/mesh/reports.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { type MongoState, planMongo } from '../mongodb/plan.ts'
import { planRedis, type RedisState } from '../redis/plan.ts'
import { type ReplicateWish, roleWishOf } from '../wish.ts'
import { halted } from './founders.ts'
import { OBSERVE } from './own-copies.ts'
import type {
  CopyObservation,
  ObservedCopy,
  ReplicationInput,
  ReplicationPlan,
  SetRecord,
  UnobservedCopy,
} from './types.ts'

/** Time for a question and its answer to travel. */
export const TRAVEL_MS = 3000

const OBSERVATION: Omit<CopyObservation<never>, 'state'> = {
  ...{ address: '', sentinelAddress: '', failure: '', nat: 'none' },
  ...{ isBridged: false, isOnEveryHost: false, hasLogin: false },
}
const STATES: { readonly mongodb: MongoState; readonly redis: RedisState } = {
  mongodb: {
    ...{ kind: 'new', setName: '', setId: '', me: '', version: 0, collections: 0, uptimeS: 0 },
    ...{ isCommitted: false, members: [{ host: '', votes: 0, isJoining: false }] },
  },
  redis: {
    ...{ follows: '', used: '', announces: '', sentinelAnnounces: '', master: '', replicas: [''] },
    ...{ isLinked: false, lacksMasterLogin: false, isUnsettled: false, isWatchedByOthers: false },
  },
}

interface SurveyCollaborators {
  readonly catalog: Pick<Catalog, 'instances' | 'synced'>
  readonly reports: Pick<NodeReports, 'ask'>
}

/** The key of a copy in plans and records. */
export function copyKey(node: string, instance: string): string {
  return `${node}/${instance}`
}

/** What the copies of a service ask for together: the most cautious of their wishes. Null if none asks for a set. */
export function jointWish(instances: readonly CatalogInstance[]): ReplicateWish | null {
  const wishes = instances.flatMap(({ service }) => roleWishOf(service).replicate ?? [])
  const [first] = wishes
  if (first === undefined) return null
  const copies = Math.max(...wishes.map((wish) => wish.copies))
  return { ...first, copies, isDryRun: wishes.some((wish) => wish.isDryRun) }
}

/** Asks the agent of each copy, and plans. It changes nothing, so any node may call it. Never rejects. */
export async function surveyAndPlan(
  {
    service,
    wish,
    record,
  }: { readonly service: string; readonly wish: ReplicateWish; readonly record: SetRecord | null },
  { catalog, reports }: SurveyCollaborators,
  signal: AbortSignal,
): Promise<ReplicationPlan<unknown>> {
  if (!catalog.synced) return halted('this node to learn which copies there are')
  if (record !== null && record.database !== wish.database) {
    const text = `it has a set of ${record.database}; if that is gone for good, run: constellation roles ${service} --forget`
    return halted('the former set to be forgotten', [{ copy: null, text }])
  }
  const all = await Promise.all(catalog.instances(service).map((each) => look(each, wish, reports, signal)))
  const unseen = all.filter((each) => 'why' in each)
  const copies = all.filter((each) => 'state' in each)
  const input = { service, wish, record, copies, unseen }
  const plan =
    wish.database === 'redis'
      ? planRedis(input as ReplicationInput<RedisState>)
      : planMongo(input as ReplicationInput<MongoState>)
  const isDue = (key: string): boolean => plan.steps.some((step) => 'copy' in step && step.copy === key)
  const problems = [
    ...plan.problems,
    ...unseen
      .filter(({ isAway }) => !isAway)
      .map(({ key, why, hasMoved }) => ({ copy: key, text: why, ...(hasMoved && { hasMoved }) })),
    ...copies
      .filter(({ key, failure }) => failure !== '' && isDue(key))
      .map(({ key, failure }) => ({ copy: key, text: `the last step has failed: ${failure}` })),
  ]
  return { ...plan, problems }
}

async function look(
  { node, service }: CatalogInstance,
  wish: ReplicateWish,
  reports: SurveyCollaborators['reports'],
  signal: AbortSignal,
): Promise<ObservedCopy<unknown> | UnobservedCopy> {
  const name = { key: copyKey(node.record.name, service.id), node: node.record.name }
  if (roleWishOf(service).replicate?.database !== wish.database)
    return { ...name, why: `it lacks the label constellation.replicate=${wish.database}`, isAway: false }
  if (node.record.declared !== undefined) return { ...name, why: 'no agent runs on its node', isAway: false }
  if (!node.alive) return { ...name, why: 'its host does not answer', isAway: true }
  try {
    const call = { timeoutMs: OBSERVE.ms + TRAVEL_MS, signal }
    const answer = await reports.ask(node.record.id, OBSERVE.name, { id: service.id }, call)
    if (isLike({ ...OBSERVATION, state: STATES[wish.database] }, answer))
      return { ...(answer as CopyObservation<unknown>), ...name }
    const { why = 'its agent gives an answer of another release', code } = fieldsOf(answer)
    return {
      ...name,
      why: String(why),
      isAway: code === 'ROL_FAILED' || code === 'ROL_BUSY',
      hasMoved: code === 'ROL_MOVED',
    }
  } catch (error) {
    const isOld = isUnknownReport(error)
    return { ...name, why: isOld ? 'its agent is too old; upgrade it' : messageOf(error), isAway: !isOld }
  }
}
