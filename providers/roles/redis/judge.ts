import { formatHostPort, hostOf } from '../../../discovery/host-port.ts'
import type { DriverContext, RoleAnswer } from '../driver.ts'
import { RoleError } from '../errors.ts'
import type { RedisFields } from './connection.ts'

/** Each Sentinel publishes here every two seconds, on every Redis that it watches, and at once after a failover. */
export const HELLO_CHANNEL = '__sentinel__:hello'
/** The time in which a Sentinel connects to a Redis and greets it, or notices a promotion. */
const HELLO_WAIT_MS = 5000
/** A higher epoch counts for this long after it was last heard. Sentinels that are set up anew begin at 0. */
const EPOCH_MS = 10_000

/** Whom the Sentinels call the master. */
interface Hello {
  readonly master: string
  readonly epoch: number
  readonly atMs: number
}

/** What is known about one run of a Redis. */
interface Run {
  readonly id: string
  readonly sinceMs: number
  hello: Hello | null
  wasReplica: boolean
  promotedAtMs: number
  /** It has been answered as primary since it last became a master. */
  isPrimary: boolean
  /** It has been seen with a master, a replica or a Sentinel. */
  isInSet: boolean
}

/**
 * Tells the role of one Redis from its `INFO` and from what Sentinels publish on it. A former master says "master" until the
 * Sentinels reconfigure it, which they put off for about ten seconds. Their greetings name the new master at once.
 */
export class RedisJudge {
  readonly #with: DriverContext
  #run: Run | null = null

  constructor(context: DriverContext) {
    this.#with = context
  }

  /** Takes a message of {@link HELLO_CHANNEL}. */
  hear(message: string): void {
    const [, , , , , host = '', port, epoch, more] = message.split(',')
    const run = this.#run
    if (run === null || more !== undefined || hostOf(host) === null || !/^\d+,\d+$/.test(`${port},${epoch}`))
      return
    const master = formatHostPort({ host, port: Number(port) })
    const hello = { master, epoch: Number(epoch), atMs: this.#with.now() }
    const before = run.hello
    if (before !== null && hello.epoch < before.epoch && hello.atMs - before.atMs < EPOCH_MS) return
    run.hello = hello
    if (master !== before?.master) this.#with.wake()
  }

  /** @throws RoleError if the fields are not those of a Redis */
  judge(info: RedisFields): RoleAnswer {
    const role = info.get('role')
    if (role !== 'master' && role !== 'slave') {
      const what = info.get('redis_mode') === 'sentinel' ? 'it is a Sentinel' : 'it does not answer as Redis'
      throw new RoleError('ROL_FAILED', `${what}; name the port of Redis`)
    }
    const run = this.#runOf(info.get('run_id') ?? '')
    if (run.wasReplica && role === 'master') run.promotedAtMs = this.#with.now()
    run.wasReplica = role === 'slave'
    run.isInSet ||= run.wasReplica || run.hello !== null || Number(info.get('connected_slaves')) > 0
    let answer: RoleAnswer = { role: null, words: 'Redis loads its data' }
    if (info.get('loading') !== '1') answer = role === 'slave' ? asReplica(info) : this.#asMaster(run, info)
    run.isPrimary = answer.role === 'primary'
    return answer
  }

  #runOf(id: string): Run {
    if (this.#run?.id !== id) {
      const never = { wasReplica: false, promotedAtMs: -Infinity, isPrimary: false, isInSet: false }
      this.#run = { id, sinceMs: this.#with.now(), hello: null, ...never }
    }
    return this.#run
  }

  #asMaster(run: Run, info: RedisFields): RoleAnswer {
    const now = this.#with.now()
    const primary = { role: 'primary', words: 'primary: Redis is a master' } as const
    // The Sentinels still name the former master until they have seen the promotion.
    if (now - run.promotedAtMs < HELLO_WAIT_MS) return primary
    const master = run.hello?.master
    if (master !== undefined && this.#with.whoIs(master) === 'other')
      return { role: null, words: `Redis says that it is a master, but the Sentinels name ${master}` }
    // Even a greeting that names this one does not end the wait: its Sentinel may not know of the failover yet.
    const alone = run.isInSet ? {} : ({ alone: keysOf(info) === 0 ? 'empty' : 'used' } as const)
    if (run.isPrimary || now - run.sinceMs >= HELLO_WAIT_MS || !this.#with.mayHaveRival())
      return { ...primary, ...alone }
    return {
      role: null,
      words: 'Redis says that it is a master; waiting for a word of its Sentinels',
      ...alone,
    }
  }
}

/** The number of keys in all databases. */
export function keysOf(info: RedisFields): number {
  const counts = [...info].map(([name, value]) => (/^db\d+$/.test(name) ? /keys=(\d+)/.exec(value)?.[1] : 0))
  return counts.reduce((sum: number, count) => sum + Number(count), 0)
}

/** The `HOST:PORT` of the master that a replica follows; "" on a master. */
export function masterOf(info: RedisFields): string {
  const host = info.get('master_host')
  return host === undefined ? '' : formatHostPort({ host, port: Number(info.get('master_port')) })
}

/** A replica that has lost its master keeps its role: it has data, and readers need it most during a failover. */
function asReplica(info: RedisFields): RoleAnswer {
  const master = masterOf(info)
  if (info.get('master_link_status') === 'up') return { role: 'replica', words: `replica of ${master}` }
  if (info.get('master_sync_in_progress') === '1' || info.get('master_link_down_since_seconds') === '-1')
    return { role: null, words: `Redis has not yet copied the data of ${master}` }
  return { role: 'replica', words: `replica of ${master}, which it does not reach now` }
}
