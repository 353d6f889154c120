import type { Given } from '../given.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { duration, integer, oneOfNumbers } from '../values.ts'

/** The settings below `kv`. */
export const KV_SETTINGS = {
  'kv.value_bytes_max': {
    kind: integer(1_024, 4 * 1024 * 1024),
    default: '524288',
    doc: 'Largest value of a key, and largest body of a transaction, that this node accepts, in bytes.',
    class: 'cluster',
    read: (config) => config.kv.valueBytesMax,
  },
  'kv.keys_max': {
    kind: integer(100, 100_000_000),
    default: '2000000',
    doc: 'This node accepts no new key when the store has so many.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.kv.keysMax,
  },
  'kv.store_bytes_max': {
    kind: integer(64 * 1024, 64 * 1024 ** 3),
    default: '536870912',
    doc: 'This node accepts no write that takes keys, values and sessions together beyond so many bytes.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.kv.storeBytesMax,
  },
} satisfies Section

/** The settings below `kv` with their defaults. */
export function kvConfig(given: Given): Config['kv'] {
  const get = given.reader<typeof KV_SETTINGS>()
  return {
    valueBytesMax: get('kv.value_bytes_max') ?? 512 * 1024,
    keysMax: get('kv.keys_max') ?? 2_000_000,
    storeBytesMax: get('kv.store_bytes_max') ?? 512 * 1024 * 1024,
  }
}

/** The settings below `sessions`. */
export const SESSIONS_SETTINGS = {
  'sessions.ttl_min': {
    kind: duration('1s', '24h'),
    default: '10s',
    doc: 'Shortest session TTL that this node accepts over /v1/session.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.sessions.ttlMinMs,
  },
  'sessions.ttl_factor': {
    kind: oneOfNumbers([1, 2]),
    default: '2',
    doc: 'A session made over /v1/session on this node ends when it has not been renewed for its TTL times this factor. Consul uses 2, and Patroni relies on it.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.sessions.ttlFactor,
  },
} satisfies Section

/** The settings below `sessions` with their defaults. */
export function sessionsConfig(given: Given): Config['sessions'] {
  const get = given.reader<typeof SESSIONS_SETTINGS>()
  return {
    ttlMinMs: get('sessions.ttl_min') ?? 10_000,
    ttlFactor: get('sessions.ttl_factor') ?? 2,
  }
}
