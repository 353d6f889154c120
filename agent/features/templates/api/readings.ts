import { isUtf8 } from 'node:buffer'
import { createHmac, hash, randomBytes } from 'node:crypto'
import type { KvEntry, StateView } from '../../../../consensus/client.ts'
import type { Catalog, CatalogInstance, CatalogNode } from '../../../../discovery/catalog/types.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import type { Host } from '../../../contract/host.ts'
import { keyText, textKey } from '../../../http/base/raw-path.ts'
import { instancesOf } from '../../../http/reads/catalog-lookups.ts'
import { listUserEntries } from '../../../http/reads/user-keys.ts'
import type { Reading, TemplateDependency, TemplateKeyEntry, TemplateNode } from '../data.ts'

const instancesModule = onFirstUse<typeof import('./instances.ts')>(import.meta, './instances.ts')

/** Encoding more at once would hold the agent up. */
const PREFIX_KEYS_MAX = 10_000
const PREFIX_BYTES_MAX = 2 * 1024 * 1024

/** What templates read of the agent. */
export interface TemplateSources extends Pick<Host, 'node' | 'views' | 'agentListeners'> {
  readonly catalog: Pick<
    Catalog,
    'nodes' | 'node' | 'services' | 'instances' | 'spellings' | 'indexOf' | 'onChange' | 'synced'
  >
  readonly client: Pick<Host['client'], 'read' | 'watch' | 'status'>
  readonly leases: Pick<Host['leases'], 'list' | 'onChange'>
}

/** A `Reading` as JSON. */
export interface EncodedReading {
  readonly json: string
  readonly digest: string
  /** What it has cost to make. */
  readonly bytes: number
}

export function encode(reading: Reading | string): EncodedReading {
  const json = typeof reading === 'string' ? reading : JSON.stringify(reading)
  return { json, digest: hash('sha256', json, 'base64url').slice(0, 22), bytes: json.length }
}

/** Reads what templates need from this node's own view. It checks no rights. */
export class Readings {
  readonly #sources: TemplateSources
  /** The catalog answers the same list until a service changes, so a change costs the encoding of one service. */
  readonly #encoded = new WeakMap<readonly CatalogInstance[], string>()
  /** With a plain hash of a secret, whoever sees it could try guesses. */
  readonly #salt = randomBytes(32)

  constructor(sources: TemplateSources) {
    this.#sources = sources
  }

  /** A number that stays the same while `read` does; null if there is none. */
  version({ kind, name }: TemplateDependency, view: StateView): number | null {
    if (kind === 'services') return this.#sources.catalog.indexOf({ kind: 'all' })
    if (kind === 'service') return this.#sources.catalog.indexOf({ kind, name })
    if (kind === 'key') return view.kvGet(textKey(name))?.modifyIndex ?? 0
    return kind === 'prefix' ? view.kvPrefixIndex(textKey(name)) : null
  }

  read({ kind, name }: TemplateDependency, view: StateView): EncodedReading {
    const { catalog, leases, views, node: self } = this.#sources
    switch (kind) {
      case 'services':
        return encode(
          `{"value":[${[...catalog.services().keys()].map((each) => this.#service(each)).join(',')}]}`,
        )
      case 'service':
        return encode({
          value: instancesModule().serviceOf(
            name,
            instancesOf(catalog, name),
            self,
            this.#sources.agentListeners(),
          ),
        })
      case 'nodes':
        return encode({ value: catalog.nodes().map((node) => nodeOf(node, self)) })
      case 'this_node': {
        const node = catalog.node(self)
        return encode({ value: node === undefined ? null : nodeOf(node, self) })
      }
      case 'leases':
        return encode({
          value: leases.list().map(({ name, holder }) => ({ name, holder, local: holder === self })),
        })
      case 'key': {
        const entry = view.kvGet(textKey(name))
        return encode({ value: entry === undefined ? null : entryOf(entry, '') })
      }
      case 'prefix':
        return below(view, name)
      case 'secret': {
        const value = views.clusterSecret?.(name) ?? null
        return encode({
          value:
            value && createHmac('sha256', this.#salt).update(`${name}\0`).update(value).digest('base64url'),
        })
      }
    }
  }

  /** Calls `wake` when `read` may answer something else. Returns the function that ends this. */
  watch({ kind, name }: TemplateDependency, wake: () => void): () => void {
    const { catalog, client, leases, views } = this.#sources
    if (kind === 'service') return catalog.onChange({ kind, name }, wake)
    if (kind === 'key') return client.watch({ kind, key: textKey(name) }, wake)
    if (kind === 'prefix') return client.watch({ kind, prefix: textKey(name) }, wake)
    if (kind === 'leases') return leases.onChange(wake)
    if (kind === 'secret') return views.onClusterSecrets?.(wake) ?? (() => {})
    return catalog.onChange({ kind: 'all' }, wake)
  }

  #service(name: string): string {
    const instances = this.#sources.catalog.instances(name)
    const json =
      this.#encoded.get(instances) ??
      JSON.stringify(
        instancesModule().serviceOf(name, instances, this.#sources.node, this.#sources.agentListeners()),
      )
    if (instances.length > 0) this.#encoded.set(instances, json)
    return json
  }
}

function nodeOf(
  { record: { name, address, meta }, alive, cordoned }: CatalogNode,
  self: string,
): TemplateNode {
  return { name, address, alive, cordoned, local: name === self, meta: instancesModule().sorted(meta) }
}

function below(view: StateView, prefix: string): EncodedReading {
  const entries = listUserEntries(view, textKey(prefix))
  const bytes = entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
  if (entries.length <= PREFIX_KEYS_MAX && bytes <= PREFIX_BYTES_MAX)
    return encode({ value: entries.map((entry) => entryOf(entry, prefix)) })
  const bound = `${PREFIX_KEYS_MAX} keys or ${PREFIX_BYTES_MAX / 2 ** 20} MiB`
  const refused = `more than ${bound} are below ${JSON.stringify(prefix)}; name a longer prefix`
  return { ...encode({ refused }), bytes: PREFIX_BYTES_MAX }
}

function entryOf(entry: KvEntry, prefix: string): TemplateKeyEntry {
  const key = keyText(entry.key)
  const value = isUtf8(entry.value) ? Buffer.from(entry.value).toString() : null
  return { key, name: key.slice(prefix.length), value }
}
