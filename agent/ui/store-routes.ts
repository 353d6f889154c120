import { Type } from 'typebox'
import type { StateView } from '../../consensus/client.ts'
import { knownCaller } from '../http/base/permissions.ts'
import { firstParam } from '../http/base/query.ts'
import { keyText } from '../http/base/raw-path.ts'
import { query } from '../http/base/schemas.ts'
import type { HttpContext } from '../http/collaborators.ts'
import { isUserKey } from '../http/reads/user-keys.ts'
import type { RouteTable } from '../http/route-table.ts'
import type { Caller } from '../security/access/caller.ts'
import type { KeyLevel, LockHolder } from './model.ts'

export const LEVEL_ENTRIES_MAX = 1000

/** Keys and locks without their values, from the copy of this node. With Consul's API the web UI would have to load the whole store. */
export function addStoreRoutes(routes: RouteTable, { consensus }: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/ui/keys',
    permission: 'key:read',
    resource: 'demanded',
    tag: 'ui',
    summary: 'One level of the tree of keys.',
    query: query({ prefix: 'What the keys begin with' }),
    responses: { 200: { description: 'OK', json: Type.Object({}) } },
    answer: async (request) => {
      const { view } = await consensus.read('stale')
      const prefix = Buffer.from(firstParam(request.query, 'prefix') ?? '').toString('latin1')
      return levelOf(view, prefix, knownCaller(request))
    },
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/ui/locks',
    permission: 'session:read',
    resource: 'demanded',
    tag: 'ui',
    summary: 'Sessions with the keys that they have locked.',
    responses: { 200: { description: 'OK', json: Type.Array(Type.Object({})) } },
    answer: async (request) => {
      const { view } = await consensus.read('stale')
      return holdersOf(view, knownCaller(request))
    },
  })
}

function isShown(key: string, caller: Caller): boolean {
  return isUserKey(key) && caller.may('key:read', key)
}

function levelOf(state: StateView, prefix: string, caller: Caller): KeyLevel {
  const level = new Map<string, KeyLevel['entries'][number]>()
  for (const { key, value, session } of state.kvList(prefix)) {
    if (!isShown(key, caller)) continue
    const slash = key.indexOf('/', prefix.length)
    const name = slash === -1 ? key : key.slice(0, slash + 1)
    const entry = level.get(name) ?? { key: keyText(name), keys: null, bytes: 0, locked: false }
    if (!level.has(name) && level.size === LEVEL_ENTRIES_MAX)
      return { entries: [...level.values()], more: true }
    level.set(name, entry)
    entry.bytes += value.length
    if (slash === -1) entry.locked = session !== null
    else entry.keys = (entry.keys ?? 0) + 1
  }
  return { entries: [...level.values()], more: false }
}

function holdersOf(state: StateView, caller: Caller): readonly LockHolder[] {
  return state
    .sessions()
    .filter(({ node }) => caller.may('session:read', node))
    .map(({ id, name, node, ttl, behavior }) => {
      const keys = state.lockedKeys(id).filter((key) => isShown(key, caller))
      return { id, name, node, ttl, behavior, keys: keys.map(keyText) }
    })
}
