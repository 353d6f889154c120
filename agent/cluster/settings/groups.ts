import type { Config, KnownSetting, Schema, SettingGroup } from '../../config/types.ts'

const FIRST: readonly SettingGroup[] = [
  { name: 'Raft and the mesh', paths: /^(cluster|mesh)\./, switches: [] },
  { name: 'the DNS interface', paths: /^dns\./, switches: [] },
]
const REST: SettingGroup = { name: 'limits and times', paths: /./, switches: [] }

/** All groups, in the order in which gossip has their hashes. */
export function groupsOf({ groups }: Schema): readonly SettingGroup[] {
  return [...FIRST, ...groups, REST]
}

/** A setting belongs to the first group that matches. */
export function groupOf(schema: Schema, path: string): SettingGroup {
  return groupsOf(schema).find(({ paths }) => paths.test(path)) ?? REST
}

/** The settings that can be set for the cluster. */
export function clusterSettings({ settings }: Schema): readonly KnownSetting[] {
  return [...settings.values()].filter((setting) => setting.class === 'cluster')
}

/** The setting of this name, if it can be set for the cluster. */
export function clusterSetting({ settings }: Schema, name: string): KnownSetting | undefined {
  const setting = settings.get(name)
  return setting?.class === 'cluster' ? setting : undefined
}

/** Whether a node with this configuration uses the settings of a group. */
export function takesPart(config: Config, { switches }: SettingGroup): boolean {
  const { settings } = config.origin.schema
  return switches.length === 0 || switches.flatMap((path) => settings.get(path)?.read(config)).some(Boolean)
}
