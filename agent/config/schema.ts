import { type FeatureSettings, optionsOf } from './feature-settings.ts'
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
import type { Config, KnownSetting, Schema } from './types.ts'

const CORE = {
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
  ...FILES_SETTINGS,
  ...TUNNEL_SETTINGS,
}

/** Dotted path of a setting of the core, as written in the YAML file. */
export type SettingPath = keyof typeof CORE

/** What the features add to the settings of the core. */
export interface SettingTables {
  readonly settings: readonly FeatureSettings[]
  /** By the code of each finding. */
  readonly codes: ReadonlyMap<string, unknown>
}

/** The settings of the core, then those of the features. @throws Error if two have the same path */
export function schemaOf({ settings: features, codes }: SettingTables): Schema {
  const settings = new Map<string, KnownSetting>(
    Object.entries(CORE).map(([path, setting]) => [path, { ...setting, path }]),
  )
  for (const feature of features) {
    const table = typeof feature.table === 'function' ? feature.table([...codes.keys()]) : feature.table
    for (const [path, setting] of Object.entries(table)) {
      if (settings.has(path)) throw new Error(`the setting ${path} is defined twice`)
      const read = (config: Config): unknown => setting.read(optionsOf(config, feature))
      settings.set(path, { ...setting, path, read })
    }
  }
  return { settings, groups: features.flatMap(({ group }) => group ?? []) }
}

/** Environment variable of a setting: `http.listen` → `CONSTELLATION_HTTP_LISTEN`. */
export function envName(path: string): string {
  return `CONSTELLATION_${path.replaceAll('.', '_').toUpperCase()}`
}

/** Names of the keys directly below a section (`''` = the file itself); empty if there is no such section. */
export function keysOf({ settings }: Schema, section: string): readonly string[] {
  const prefix = section === '' ? '' : `${section}.`
  const keys = [...settings.keys()]
    .filter((path) => path.startsWith(prefix))
    .map((path) => path.slice(prefix.length).split('.')[0] ?? '')
  return [...new Set(keys)]
}
