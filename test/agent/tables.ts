import { optionsOf } from '../../agent/config/feature-settings.ts'
import { type ConfigSources, loadConfig as load } from '../../agent/config/load.ts'
import { schemaOf } from '../../agent/config/schema.ts'
import type { Config, KnownSetting } from '../../agent/config/types.ts'
import { FEATURES } from '../../agent/features/all.ts'
import { DOCKER_SETTINGS } from '../../agent/features/docker/settings.ts'
import { LB_SETTINGS } from '../../agent/features/load-balancer/settings.ts'
import { NOTIFY_SETTINGS } from '../../agent/features/notify/settings.ts'
import { PUBLIC_DNS_SETTINGS } from '../../agent/features/public-dns/settings.ts'
import { TRAEFIK_SETTINGS, type TraefikConfig } from '../../agent/features/traefik/settings.ts'
import { findingsOf } from '../../agent/findings/finding.ts'
import { commandTablesOf } from '../../agent/run-cli.ts'

/** What the program declares, with all its features. */
export const TABLES = commandTablesOf(FEATURES)
export const SCHEMA = schemaOf(TABLES)
export const SETTINGS: Readonly<Record<string, KnownSetting>> = Object.fromEntries(SCHEMA.settings)
export const SETTING_PATHS = [...SCHEMA.settings.keys()]

/** Loads a configuration with all features. */
export function loadConfig(sources: Omit<ConfigSources, 'tables'>): Config {
  return load({ ...sources, tables: TABLES })
}

/** A configuration with the options of the features as plain fields, so that a test can compare it whole. */
export function withOptions(config: Config) {
  const { features: _, addresses: __, ...core } = config
  return {
    ...core,
    lb: optionsOf(config, LB_SETTINGS),
    notify: optionsOf(config, NOTIFY_SETTINGS),
    publicDns: optionsOf(config, PUBLIC_DNS_SETTINGS),
    providers: {
      ...config.providers,
      docker: optionsOf(config, DOCKER_SETTINGS),
      traefik: optionsOf(config, TRAEFIK_SETTINGS),
    },
  }
}

/** The options of Traefik where nothing is set. */
export const TRAEFIK_DEFAULTS = optionsOf(
  loadConfig({ file: null, flags: {}, env: {}, hostname: 'n1' }),
  TRAEFIK_SETTINGS,
) as TraefikConfig

/** Makes a finding with any code, of the core or of a feature. */
export const finding = findingsOf(Object.fromEntries(TABLES.codes))
