import type { ConsensusClient } from '../../../consensus/client.ts'
import { mainPort } from '../../../discovery/catalog/main-port.ts'
import type { LocalCatalog, ServiceInstance } from '../../../discovery/catalog/types.ts'
import { splitHostPort } from '../../../discovery/health/probes/address.ts'
import { isLoopback } from '../../../discovery/host-port.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { within } from '../../../runtime/wait.ts'
import { RoleError, withoutSecret } from '../errors.ts'
import { type InstanceAccess, targetOf } from '../places.ts'
import { type ReplicateWish, roleWishOf } from '../wish.ts'
import { memberAddress } from './addresses.ts'
import { requireUnmoved } from './moved.ts'
import { leaseKey } from './records.ts'
import type { CopyAccess, CopyObservation, DatabaseOperator } from './types.ts'

/** The names of the two reports, and how long the agent of a copy works on each. */
export const OBSERVE = { name: 'roles.observe', ms: 8000 } as const
export const APPLY = { name: 'roles.apply', ms: 20_000 } as const
/** How long a failed step is reported. It is tried again sooner. */
const FAILURE_MS = 60_000

/** The answer to either report if it could not be made. */
export interface CopyRefusal {
  readonly why: string
  readonly code: RoleError['code']
}

const OPERATORS: Readonly<
  Record<ReplicateWish['database'], () => Promise<{ operator: DatabaseOperator<unknown, never> }>>
> = {
  redis: () => import('../redis/operator.ts'),
  mongodb: () => import('../mongodb/operator.ts'),
}

interface OwnCopiesCollaborators {
  readonly local: Pick<LocalCatalog, 'record'>
  readonly reports: Pick<NodeReports, 'offer'>
  readonly client: Pick<ConsensusClient, 'read'>
  readonly access: InstanceAccess
  readonly timers: Timers
}

/**
 * Looks at the copies of this node and changes them, for the holder of a lease. So a password stays on its host, and a copy need
 * not be reachable from the holder.
 */
export class OwnCopies {
  readonly #with: OwnCopiesCollaborators
  /** By instance id. */
  readonly #failures = new Map<string, { readonly text: string; readonly atMs: number }>()
  readonly #looks = new Map<string, Promise<CopyObservation<unknown> | CopyRefusal>>()

  constructor(collaborators: OwnCopiesCollaborators) {
    this.#with = collaborators
    collaborators.reports.offer(OBSERVE.name, (question) => this.#observeOnce(String(fieldsOf(question).id)))
    collaborators.reports.offer(APPLY.name, (question) => this.#apply(fieldsOf(question)))
  }

  /** Observes a copy once for all concurrent callers, so that API requests cannot use up the connections of a database. */
  #observeOnce(id: string): Promise<CopyObservation<unknown> | CopyRefusal> {
    const look = this.#looks.get(id) ?? this.#observe(id).finally(() => this.#looks.delete(id))
    this.#looks.set(id, look)
    return look
  }

  #observe(id: string): Promise<CopyObservation<unknown> | CopyRefusal> {
    const { access, timers } = this.#with
    for (const [key, { atMs }] of this.#failures)
      if (timers.now() - atMs > FAILURE_MS) this.#failures.delete(key)
    return this.#using(id, OBSERVE.ms, async (operator, reach, service, wish) => {
      const seen = await operator.observe(reach)
      const ports = wish.database === 'redis' ? [mainPort(service), wish.sentinelPort] : [mainPort(service)]
      const names = operator.namesIn(seen.state)
      await requireUnmoved(
        service,
        ports.map((port, at) => ({ port, name: names[at] ?? '' })),
        access,
      )
      const [address = '', sentinelAddress = ''] = ports.map((port) => memberAddress(service, port, access))
      const isTunnelled = ports.every((port) => service.tunnels?.some((each) => each.containerPort === port))
      const isAtNode = (each: string): boolean => splitHostPort(each)?.host === access.nodeAddress()
      const behindNat = [address, sentinelAddress].some(isAtNode) ? 'hidden' : 'passed'
      return {
        ...seen,
        nat: access.isBehindNat() ? behindNat : 'none',
        address,
        sentinelAddress,
        isBridged: service.source?.kind === 'docker' && access.containerNetwork(id)?.isHost !== true,
        isOnEveryHost: isTunnelled || isLoopback(access.nodeAddress()),
        failure: this.#failures.get(id)?.text ?? '',
      }
    })
  }

  async #apply({ id, fencingToken, order }: Readonly<Record<string, unknown>>): Promise<CopyRefusal | null> {
    const { client, access, timers } = this.#with
    const key = String(id)
    const refusal = await this.#using(key, APPLY.ms, async (operator, reach, service, wish) => {
      if (wish.isDryRun) throw new RoleError('ROL_REFUSED', 'its label asks for a dry run')
      memberAddress(service, mainPort(service), access)
      // An order may have been on its way for long. This read also fails on a host that is cut off from the quorum.
      const lease = (await client.read('consistent', { signal: reach.signal })).view.kvGet(
        leaseKey(service.name),
      )
      if (!lease?.session || lease.modifyIndex !== fencingToken)
        throw new RoleError('ROL_REFUSED', 'the lease has passed on')
      await operator.apply(reach, order as never)
      return null
    })
    // An order that no longer fits is no failure: the next plan says what is wrong.
    if (refusal !== null && refusal.code !== 'ROL_REFUSED')
      this.#failures.set(key, { text: refusal.why, atMs: timers.now() })
    else this.#failures.delete(key)
    return refusal
  }

  /** Runs `work` with connections that end with it. */
  async #using<T>(
    id: string,
    limitMs: number,
    work: (
      operator: DatabaseOperator<unknown, never>,
      reach: CopyAccess,
      service: ServiceInstance,
      wish: ReplicateWish,
    ) => Promise<T>,
  ): Promise<T | CopyRefusal> {
    const { local, access, timers } = this.#with
    const abort = new AbortController()
    let password = ''
    try {
      const service = local.record().services.get(id)
      const wish = service && roleWishOf(service).replicate
      if (!service || !wish) throw new RoleError('ROL_FAILED', 'its node no longer has it with this label')
      const { operator } = await OPERATORS[wish.database]()
      const main = await targetOf(service, mainPort(service), access)
      const sentinel = wish.database === 'redis' ? await sentinelOf(service, wish, access) : null
      password = main.login.password || (sentinel?.login.password ?? '')
      const reach = { service: service.name, main, sentinel, signal: abort.signal }
      return await within(timers, limitMs, work(operator, reach, service, wish), () => {
        throw new Error(`no answer within ${limitMs / 1000} s`)
      })
    } catch (thrown) {
      const { message, code } = withoutSecret(thrown, password)
      return { why: message, code }
    } finally {
      abort.abort()
    }
  }
}

function sentinelOf(
  service: ServiceInstance,
  { sentinelPort }: ReplicateWish,
  access: InstanceAccess,
): Promise<CopyAccess['sentinel']> {
  return targetOf(service, sentinelPort, access).catch(() => null)
}
