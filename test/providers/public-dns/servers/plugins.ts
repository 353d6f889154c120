/* How particular plugins of external-dns list and write, and what their DNS services make of it. None of them adjusts an address. */
import type { WebhookEndpoint } from '../../../../providers/public-dns/webhook/endpoints.ts'
import type { Edits } from '../../../../providers/public-dns/webhook/plugin.ts'
import type { ZoneRecord } from './test-zone.ts'

/** The service behind a plugin. Each call may throw, which ends the write with a 500. */
export interface Backend {
  targetsOf(endpoint: WebhookEndpoint): readonly string[]
  /** Adds the targets one by one. */
  add(endpoint: WebhookEndpoint, ttlSeconds?: number): void
  remove(endpoint: WebhookEndpoint, targets: readonly string[]): void
  /** Has no effect if `work` throws. */
  atomically(work: () => void): void
}

interface Model {
  list?(stored: WebhookEndpoint): readonly WebhookEndpoint[]
  apply(edits: Edits, backend: Backend): void
}

const withoutTtl = ({ recordTTL: _, ...endpoint }: WebhookEndpoint): WebhookEndpoint => endpoint
const isAddress = ({ recordType }: WebhookEndpoint): boolean => recordType === 'A' || recordType === 'AAAA'

function withoutWildcard(endpoint: WebhookEndpoint): WebhookEndpoint {
  if (endpoint.dnsName.includes('*')) throw new Error('no wildcards')
  return endpoint
}

/** It replaces all rules in one request. `read` is what it makes of the value of a rule. */
function adGuard(read: (target: string) => string): Model {
  return {
    list: (stored) => [{ ...withoutTtl(stored), targets: stored.targets.map(read) }],
    apply: (edits, backend) =>
      backend.atomically(() => {
        for (const old of [...edits.updateOld, ...edits.delete])
          backend.remove(
            old,
            backend.targetsOf(old).filter((target) => old.targets.includes(read(target))),
          )
        for (const each of [...edits.create, ...edits.updateNew]) backend.add(each)
      }),
  }
}

export const PLUGINS = {
  'Pi-hole': {
    list: (stored) => [withoutTtl(stored)],
    apply(edits, backend) {
      for (const old of [...edits.delete, ...edits.updateOld]) backend.remove(old, old.targets)
      for (const each of [...edits.create, ...edits.updateNew].filter(isAddress))
        backend.add(withoutWildcard(each))
    },
  },
  UniFi: {
    apply(edits, backend) {
      for (const old of [...edits.updateOld, ...edits.delete]) backend.remove(old, backend.targetsOf(old))
      for (const each of [...edits.create, ...edits.updateNew])
        backend.add(withoutWildcard(each), each.recordTTL)
    },
  },
  // It finds a host override by name and type, whatever its address, and writes only the first target.
  OPNsense: {
    list: (stored) => stored.targets.map((target) => ({ ...withoutTtl(stored), targets: [target] })),
    apply(edits, backend) {
      for (const old of [...edits.updateOld, ...edits.delete])
        backend.remove(old, backend.targetsOf(old).slice(0, 1))
      for (const each of [...edits.create, ...edits.updateNew].filter(isAddress))
        if (backend.targetsOf(each).length === 0) backend.add({ ...each, targets: each.targets.slice(0, 1) })
    },
  },
  AdGuard: adGuard((target) => target),
  'AdGuard without the flag important': adGuard((target) => target.replace(/,[^,]*$/, '')),
  GoDaddy: {
    apply(edits, backend) {
      const add = (endpoint: WebhookEndpoint) => backend.add(endpoint, Math.max(600, endpoint.recordTTL ?? 0))
      for (const old of edits.delete) backend.remove(old, backend.targetsOf(old))
      for (const each of edits.updateNew)
        backend.atomically(() => {
          backend.remove(each, backend.targetsOf(each))
          add(each)
        })
      for (const each of edits.create) add(each)
    },
  },
} satisfies Record<string, Model>

export type PluginName = keyof typeof PLUGINS

/** What a plugin lists for the stored endpoints. */
export function listedBy(name: PluginName, stored: readonly WebhookEndpoint[]): readonly WebhookEndpoint[] {
  const model: Model = PLUGINS[name]
  return stored.flatMap((endpoint) => model.list?.(endpoint) ?? endpoint)
}

/** OPNsense makes a redirect zone of each wildcard. Unbound does not start with data below the top of the innermost such zone. */
export function unboundStarts(records: readonly ZoneRecord[]): boolean {
  const redirects = records.filter(({ name }) => name.startsWith('*.')).map(({ name }) => name.slice(2))
  return records.every(
    ({ name }) =>
      redirects.includes(name.replace('*.', '')) || !redirects.some((top) => name.endsWith(`.${top}`)),
  )
}

/** AdGuard Home answers with every rule that matches. */
export function adGuardAnswer(records: readonly ZoneRecord[], asked: string): readonly string[] {
  return records
    .filter(({ name }) => name === asked || (name.startsWith('*.') && asked.endsWith(name.slice(1))))
    .map(({ value }) => value)
    .sort()
}
