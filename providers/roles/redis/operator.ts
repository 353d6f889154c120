import { isIP } from 'node:net'
import { splitHostPort } from '../../../discovery/health/probes/address.ts'
import { formatHostPort, type HostPort } from '../../../discovery/host-port.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { RoleError } from '../errors.ts'
import type { DatabaseLogin } from '../login.ts'
import type { CopyAccess, DatabaseOperator } from '../replication/types.ts'
import { pairsOf, RedisConnection, type RedisFields } from './connection.ts'
import { keysOf, masterOf } from './judge.ts'
import type { RedisOrder, RedisState } from './plan.ts'

/** Set once, with the `MONITOR`. Sentinel's defaults are 30 s and 3 min, and it repeats a failed election after twice the latter. */
const SENTINEL_TIMES = ['down-after-milliseconds', 5000, 'failover-timeout', 15_000]
/** Longer than the look at the keys and `REPLICAOF` take together. */
const PAUSE_MS = 30_000

/** Looks at one Redis and its Sentinel, and brings them into the set. Both need version 6.2. */
export const operator: DatabaseOperator<RedisState, RedisOrder> = {
  async observe(reach) {
    const { redis, sentinel } = await open(reach)
    const info = await redis.info()
    const config = await configOf(redis)
    const master = await watchedMaster(sentinel, reach.service)
    const replicas = master === null ? [] : await sentinel.call('sentinel', 'replicas', reach.service)
    const state: RedisState = {
      follows: masterOf(info),
      isLinked: info.get('master_link_status') === 'up',
      used: whyUsed(info),
      announces: addressIn(config, 'replica-announce-'),
      sentinelAnnounces: addressIn(await sentinelConfigOf(sentinel), 'announce-'),
      lacksMasterLogin: redis.hasLogin && !config.get('masterauth'),
      master: master === null ? '' : addressIn(master, ''),
      replicas: (Array.isArray(replicas) ? replicas : []).map((each) => addressIn(pairsOf(each), '')),
      isUnsettled: master !== null && /down|failover|disconnected/.test(master.get('flags') ?? ''),
      isWatchedByOthers:
        master === null &&
        / name=sentinel-/.test(String(await redis.call('client', 'list', 'type', 'pubsub'))),
    }
    return { state, hasLogin: redis.hasLogin }
  },

  namesIn: ({ announces, sentinelAnnounces }) => [announces, sentinelAnnounces],

  async apply(reach, order) {
    const { redis, sentinel } = await open(reach)
    const { login } = reach.main
    if (order.action === 'follow') return follow(redis, placeIn(order.master))
    if (order.action === 'announce') {
      await announce(redis, placeIn(order.address), login)
      return announceSentinel(sentinel, placeIn(order.sentinelAddress))
    }
    const { host, port } = placeIn(order.master)
    await redis.info()
    const user = login.user === '' ? [] : ['auth-user', login.user]
    const auth = redis.hasLogin ? ['auth-pass', login.password, ...user] : []
    if ((await watchedMaster(sentinel, reach.service)) !== null)
      throw new RoleError('ROL_REFUSED', 'its Sentinel watches the service already')
    // Sent together, so that no Sentinel is left watching without the password.
    await Promise.all([
      sentinel.call('sentinel', 'monitor', reach.service, host, port, order.quorum),
      sentinel.call('sentinel', 'set', reach.service, ...auth, ...SENTINEL_TIMES),
    ])
  },
}

async function open({
  main,
  sentinel,
  signal,
}: CopyAccess): Promise<Record<'redis' | 'sentinel', RedisConnection>> {
  const redis = await RedisConnection.open(main, signal)
  try {
    if (sentinel === null) throw new Error('this host does not reach its port')
    const connection = await RedisConnection.open(sentinel, signal)
    if ((await connection.info()).get('redis_mode') === 'standalone') throw new Error('that is no Sentinel')
    return { redis, sentinel: connection }
  } catch (error) {
    throw new RoleError('ROL_REFUSED', `its Sentinel cannot be asked: ${messageOf(error)}`)
  }
}

/** Writes wait meanwhile, so none can come between the look at the keys and the command that drops them. */
async function follow(redis: RedisConnection, { host, port }: HostPort): Promise<void> {
  await redis.call('client', 'pause', PAUSE_MS, 'write')
  try {
    const used = whyUsed(await redis.info())
    if (used !== '') throw new RoleError('ROL_REFUSED', used)
    await redis.call('replicaof', host, port)
  } finally {
    await redis.call('client', 'unpause')
  }
  await rewrite(redis)
}

/** It keeps what the operator has set. */
async function announce(
  redis: RedisConnection,
  { host, port }: HostPort,
  login: DatabaseLogin,
): Promise<void> {
  const config = await configOf(redis)
  const set = (name: string, value: string | number): Promise<unknown> =>
    redis.call('config', 'set', name, value)
  if (!config.get('replica-announce-ip')) await set('replica-announce-ip', host)
  if (config.get('replica-announce-port') === '0') await set('replica-announce-port', port)
  if (redis.hasLogin && !config.get('masterauth')) {
    if (login.user !== '') await set('masteruser', login.user)
    await set('masterauth', login.password)
  }
  await rewrite(redis)
}

async function announceSentinel(sentinel: RedisConnection, { host, port }: HostPort): Promise<void> {
  const config = await sentinelConfigOf(sentinel)
  const set = (name: string, value: string | number): Promise<unknown> =>
    sentinel.call('sentinel', 'config', 'set', name, value)
  if (isIP(host) === 0) for (const name of ['resolve-hostnames', 'announce-hostnames']) await set(name, 'yes')
  if (!config.get('announce-ip')) await set('announce-ip', host)
  if (config.get('announce-port') === '0') await set('announce-port', port)
}

/** Without a file Redis forgets all this at a restart. The Sentinels then make it a replica again, and the plan repeats the rest. */
async function rewrite(redis: RedisConnection): Promise<void> {
  await redis.call('config', 'rewrite').catch((error: unknown) => {
    if (!/without a config file|Rewriting config file/.test(messageOf(error))) throw error
  })
}

/** A Redis that a Sentinel has just promoted may have no keys either, so it must also never have replicated. */
function whyUsed(info: RedisFields): string {
  if (info.get('role') !== 'master') return `it follows ${masterOf(info)}`
  if (info.get('loading') === '1' || keysOf(info) > 0) return 'it has data'
  const isNew = info.get('connected_slaves') === '0' && info.get('master_repl_offset') === '0'
  return isNew && info.get('second_repl_offset') === '-1' ? '' : 'it has been in a set'
}

async function watchedMaster(sentinel: RedisConnection, service: string): Promise<RedisFields | null> {
  const masters = await sentinel.call('sentinel', 'masters')
  return (
    (Array.isArray(masters) ? masters : []).map(pairsOf).find((each) => each.get('name') === service) ?? null
  )
}

async function configOf(redis: RedisConnection): Promise<RedisFields> {
  const announced = pairsOf(await redis.call('config', 'get', 'replica-announce-*'))
  return new Map([...announced, ...pairsOf(await redis.call('config', 'get', 'masterauth'))])
}

async function sentinelConfigOf(sentinel: RedisConnection): Promise<RedisFields> {
  return pairsOf(await sentinel.call('sentinel', 'config', 'get', 'announce-*'))
}

/** The fields `ip` and `port` behind a prefix; "" unless both are set. */
function addressIn(fields: RedisFields, prefix: string): string {
  const [host, port] = [fields.get(`${prefix}ip`), Number(fields.get(`${prefix}port`))]
  return host && port > 0 ? formatHostPort({ host, port }) : ''
}

function placeIn(address: string): HostPort {
  const place = splitHostPort(address)
  if (place === null) throw new RoleError('ROL_REFUSED', `"${address}" is no address`)
  return place
}
