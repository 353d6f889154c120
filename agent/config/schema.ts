import { DOCKER_SETTINGS } from '../features/docker/settings.ts'
import { LB_SETTINGS } from '../features/load-balancer/settings.ts'
import { NOTIFY_SETTINGS } from '../features/notify/settings.ts'
import { PUBLIC_DNS_SETTINGS } from '../features/public-dns/table.ts'
import { TRAEFIK_SETTINGS } from '../features/traefik/settings.ts'
import { ACCESS_SETTINGS } from './sections/access.ts'
import { CHECKS_SETTINGS } from './sections/checks.ts'
import { CLUSTER_SETTINGS } from './sections/cluster.ts'
import { DATA_SETTINGS, SNAPSHOTS_SETTINGS } from './sections/disk.ts'
import { DNS_SETTINGS } from './sections/dns.ts'
import { ETCD_SETTINGS } from './sections/etcd.ts'
import { FACT_SETTINGS, TUNNEL_SETTINGS } from './sections/facts.ts'
import { FILES_SETTINGS } from './sections/files.ts'
import { HTTP_SETTINGS } from './sections/http.ts'
import { LOG_SETTINGS } from './sections/log.ts'
import { MESH_SETTINGS } from './sections/mesh.ts'
import { NODE_SETTINGS } from './sections/node.ts'
import { REQUEST_SETTINGS } from './sections/requests.ts'
import { KV_SETTINGS, SESSIONS_SETTINGS } from './sections/store.ts'
import { TLS_SETTINGS } from './sections/tls.ts'
import { TRACING_SETTINGS } from './sections/tracing.ts'
import type { Setting } from './setting.ts'

const ALL = {
  ...NODE_SETTINGS,
  ...FACT_SETTINGS,
  ...CLUSTER_SETTINGS,
  ...DATA_SETTINGS,
  ...MESH_SETTINGS,
  ...HTTP_SETTINGS,
  ...REQUEST_SETTINGS,
  ...TLS_SETTINGS,
  ...ACCESS_SETTINGS,
  ...ETCD_SETTINGS,
  ...DNS_SETTINGS,
  ...KV_SETTINGS,
  ...SESSIONS_SETTINGS,
  ...CHECKS_SETTINGS,
  ...LOG_SETTINGS,
  ...TRACING_SETTINGS,
  ...SNAPSHOTS_SETTINGS,
  ...LB_SETTINGS,
  ...DOCKER_SETTINGS,
  ...FILES_SETTINGS,
  ...TUNNEL_SETTINGS,
  ...TRAEFIK_SETTINGS,
  ...PUBLIC_DNS_SETTINGS,
  ...NOTIFY_SETTINGS,
}

/** Dotted path of a setting, as written in the YAML file. */
export type SettingPath = keyof typeof ALL

/** Every setting of the agent, in the order of the documentation. A key that is not here is an error. */
export const SETTINGS: Readonly<Record<SettingPath, Setting>> = ALL

/** The paths of all settings, in the order of the documentation. */
export const SETTING_PATHS: readonly SettingPath[] = Object.keys(SETTINGS) as SettingPath[]

/** True if `text` is the path of a setting. */
export function isSettingPath(text: string): text is SettingPath {
  return Object.hasOwn(SETTINGS, text)
}

/** Environment variable of a setting: `http.listen` → `CONSTELLATION_HTTP_LISTEN`. */
export function envName(settingPath: SettingPath): string {
  return `CONSTELLATION_${settingPath.replaceAll('.', '_').toUpperCase()}`
}

/** Names of the keys directly below a section (`''` = the file itself); empty if there is no such section. */
export function keysOf(section: string): readonly string[] {
  const prefix = section === '' ? '' : `${section}.`
  const keys = SETTING_PATHS.filter((settingPath) => settingPath.startsWith(prefix)).map(
    (settingPath) => settingPath.slice(prefix.length).split('.')[0] ?? '',
  )
  return [...new Set(keys)]
}
