import type { KvOperation } from '../../../consensus/client.ts'
import { CertificateStore, type Secrets } from '../../../providers/certificates/store.ts'

const PREFIX = 'secrets/'

/** A store without a cluster and without encryption. `apply` carries out its operations, and passes over all others. */
export function memoryStore() {
  const values = new Map()
  const listeners = new Set<(names: ReadonlySet<string>) => void>()
  const secrets = {
    values,
    locked: new Set<string>(),
    isKnown: true as boolean,
    canStore: true as boolean,
    onChange(listener) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
    refresh: async () => {},
    storing: (name, secret) => ({
      verb: 'set',
      key: PREFIX + name,
      value: Buffer.from(JSON.stringify(secret)),
      flags: 0n,
    }),
    removing: (name) => ({ verb: 'delete', key: PREFIX + name }),
  } satisfies Secrets
  const apply = (...operations: KvOperation[]) => {
    const own = operations.filter(({ key }) => key.startsWith(PREFIX))
    for (const operation of own) {
      const name = operation.key.slice(PREFIX.length)
      if (operation.verb === 'set') values.set(name, JSON.parse(Buffer.from(operation.value).toString()))
      else values.delete(name)
    }
    for (const listener of listeners) listener(new Set(own.map(({ key }) => key.slice(PREFIX.length))))
  }
  return { store: new CertificateStore(secrets), secrets, apply }
}
