import { join } from 'node:path'
import type { Given } from '../given.ts'
import { absolutePath } from '../paths.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { duration, integer, path } from '../values.ts'

/** Where the node keeps its data. */
export const DATA_SETTINGS = {
  data_dir: {
    kind: path(),
    default: '$STATE_DIRECTORY, else /var/lib/constellation as root, else ~/.local/share/constellation',
    flag: '--data-dir',
    doc: 'Folder for the identity, the log and the snapshots of this node.',
    read: (config) => config.dataDir,
  },
} satisfies Section

/** The absolute path of the data directory. */
export function dataDirConfig(given: Given): string {
  // systemd separates several state directories with colons; the first one is ours.
  const state = given.surroundings.env.STATE_DIRECTORY?.split(':')[0]
  const usual = process.getuid?.() === 0 ? '/var/lib/constellation' : '~/.local/share/constellation'
  return (
    given.reader<typeof DATA_SETTINGS>()('data_dir') ?? absolutePath(state || usual, given.surroundings.env)
  )
}

/** The settings below `snapshots`. */
export const SNAPSHOTS_SETTINGS = {
  'snapshots.every': {
    kind: duration('1s', '720h'),
    default: 'none: no snapshots are saved',
    doc: 'How often this node saves all keys to a snapshot file, if any has changed.',
    read: (config) => config.snapshots?.everyMs ?? null,
  },
  'snapshots.keep': {
    kind: integer(1, 10_000),
    default: '24',
    doc: 'How many snapshot files are kept.',
    read: (config) => config.snapshots?.keep ?? null,
  },
  'snapshots.directory': {
    kind: path(),
    default: 'snapshots in data_dir',
    doc: 'Folder of the snapshot files.',
    read: (config) => config.snapshots?.directory ?? null,
  },
} satisfies Section

/** The settings below `snapshots` with their defaults. */
export function snapshotsConfig(given: Given, dataDir: string): Config['snapshots'] {
  const get = given.reader<typeof SNAPSHOTS_SETTINGS>()
  const everyMs = get('snapshots.every')
  if (everyMs === undefined) {
    const idle = ['snapshots.keep', 'snapshots.directory'].find((key) => given.found.has(key))
    if (idle !== undefined) given.warn(idle, 'has no effect without snapshots.every: no snapshots are saved')
    return null
  }
  return {
    everyMs,
    keep: get('snapshots.keep') ?? 24,
    directory: get('snapshots.directory') ?? join(dataDir, 'snapshots'),
  }
}
