import { isSettingPath, SETTING_PATHS, SETTINGS, type SettingPath } from '../../config/schema.ts'
import type { Config } from '../../config/types.ts'

/** Settings of the cluster that serve one purpose. */
interface Group {
  /** Completes "the settings of …". */
  readonly name: string
  readonly paths: RegExp
  /** The settings that turn the group on. A node without any of them takes no part, and so cannot deviate. */
  readonly switches: readonly SettingPath[]
}

/** A setting belongs to the first group that matches. */
export const GROUPS: readonly Group[] = [
  { name: 'Raft and the mesh', paths: /^(cluster|mesh)\./, switches: [] },
  { name: 'the DNS interface', paths: /^dns\./, switches: [] },
  { name: 'Traefik', paths: /^providers\.traefik\./, switches: ['providers.traefik'] },
  { name: 'the floating addresses', paths: /^lb\.address$/, switches: ['lb.address'] },
  {
    name: 'public DNS',
    paths: /^(public_dns|providers\.(cloudflare|rfc2136|dns_webhook))\./,
    switches: ['providers.cloudflare.zone', 'providers.rfc2136.zone', 'providers.dns_webhook.zone'],
  },
  {
    name: 'messages',
    paths: /^notify\./,
    switches: SETTING_PATHS.filter((path) => /^notify\.\w+\.url/.test(path)),
  },
  { name: 'limits and times', paths: /./, switches: [] },
]

/** The settings that the cluster can decide. */
export const CLUSTER_PATHS: readonly SettingPath[] = SETTING_PATHS.filter(isClusterPath)

/** Whether the cluster can decide the setting of this name. */
export function isClusterPath(name: string): name is SettingPath {
  return isSettingPath(name) && SETTINGS[name].class === 'cluster'
}

export function groupOf(path: SettingPath): Group {
  return GROUPS.find(({ paths }) => paths.test(path)) as Group
}

/** Whether a node with this configuration uses the settings of a group. */
export function takesPart(config: Config, { switches }: Group): boolean {
  return switches.length === 0 || switches.flatMap((path) => SETTINGS[path].read(config)).some(Boolean)
}
