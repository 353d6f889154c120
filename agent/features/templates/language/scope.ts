import type { Kind, TemplateKeyEntry, TemplateNode, TemplateService, Values } from '../data.ts'
import { Collection, Missing, UNREAD } from './values.ts'

/** Where a rendering gets its data. */
export interface TemplateData {
  /** Undefined while it has not been read; the rendering then only shows what else is needed. @throws Error if it is refused */
  get<K extends Kind>(kind: K, name?: string): Values[K] | undefined
  /** The value of a secret that exists. @throws Error if it is no text */
  secret(name: string): string
}

/** The variables of a template. */
export const VARIABLES = ['services', 'nodes', 'this_node', 'leases', 'keys', 'keys_below', 'secrets']

const OR_DEFAULT = 'or give a value for that case with `| default: …`'
/** Objects whose names are data, so that a name which is not there is no slip of the pen. */
const maps = new WeakSet<object>()
const shown = new WeakMap<TemplateService, object>()

export function isMap(value: object): boolean {
  return maps.has(value)
}

/** The variables over `data`. `exact` collects the values of the keys and secrets that are read, which no filter may alter. */
export function scopeOf(data: TemplateData, exact: Set<unknown>): object {
  const noted = <T>(value: T): T => {
    exact.add(value)
    return value
  }
  const key = (name: string): unknown => {
    const entry = data.get('key', name)
    if (entry === null) return new Missing(`there is no key ${JSON.stringify(name)}; write it, ${OR_DEFAULT}`)
    return entry === undefined ? UNREAD : noted(textOf(entry))
  }
  const below = (prefix: string): unknown =>
    data.get('prefix', prefix)?.map((entry) => ({
      key: entry.key,
      name: entry.name,
      get value() {
        return noted(textOf(entry))
      },
    })) ?? UNREAD
  const secret = (name: string): string => {
    // No default: a node that cannot decrypt a secret answers the same.
    if (data.get('secret', name) === null)
      throw new Error(
        `the agent has no secret ${JSON.stringify(name)}, or cannot decrypt it; \`constellation secrets list\` shows which`,
      )
    return noted(data.secret(name))
  }
  const service = (name: string): unknown => {
    const found = data.get('service', name)
    return found === undefined ? UNREAD : serviceOf(found)
  }
  return {
    services: listed(service, () => (data.get('services') ?? []).map(serviceOf)),
    nodes: named('node', () => data.get('nodes')?.map(nodeOf)),
    leases: named('lease', () => data.get('leases')),
    keys: byName(key, 'keys["app/port"], or keys_below["app/"] for a list'),
    keys_below: byName(below, 'keys_below["app/"]'),
    secrets: byName(secret, 'secrets["db-password"]'),
    get this_node() {
      const node = data.get('this_node')
      if (node === null) return new Missing('the agent does not know its own node yet')
      return node === undefined ? UNREAD : nodeOf(node)
    },
  }
}

function listed(one: (name: string) => unknown, all: () => readonly unknown[]): Collection {
  let list: readonly unknown[] | undefined
  const once = () => (list ??= all())
  return new Collection((name) => (name === 'size' ? once().length : one(name)), once)
}

function named(what: string, all: () => readonly { readonly name: string }[] | undefined): Collection {
  let index: ReadonlyMap<string, unknown> | undefined
  const one = (name: string): unknown => {
    if (index === undefined) {
      const list = all()
      if (list === undefined) return UNREAD
      index = new Map(list.map((each) => [each.name, each]))
    }
    return (
      index.get(name) ?? new Missing(`there is no ${what} ${JSON.stringify(name)}; test for it with \`if\``)
    )
  }
  return listed(one, () => all() ?? [])
}

function nodeOf(node: TemplateNode): TemplateNode {
  return { ...node, meta: mapOf(node.meta) }
}

function byName(one: (name: string) => unknown, example: string): Collection {
  return new Collection(one, () => {
    throw new Error(`this needs a name, as in ${example}`)
  })
}

function serviceOf(service: TemplateService): object {
  const known = shown.get(service)
  if (known !== undefined) return known
  const all = service.all_instances.map((each) => ({
    ...each,
    ...{ meta: mapOf(each.meta), labels: mapOf(each.labels), ports: mapOf(each.ports) },
  }))
  const made = { ...service, instances: all.filter(({ healthy }) => healthy), all_instances: all }
  shown.set(service, made)
  return made
}

/** Marks an object as one whose names are data. */
export function mapOf<T extends object>(map: T): T {
  maps.add(map)
  return map
}

function textOf({ key, value }: TemplateKeyEntry): string {
  if (value === null) throw new Error(`the value of the key ${JSON.stringify(key)} is not UTF-8 text`)
  return value
}
