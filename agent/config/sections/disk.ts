import { join } from 'node:path'
import type { Given } from '../given.ts'
import { absolutePath } from '../paths.ts'
import { described, settingsOf, unset } from '../setting.ts'
import type { Config } from '../types.ts'
import { duration, integer, list, path, text } from '../values.ts'

const setting = settingsOf((config) => config)
const snapshots = settingsOf((config) => config.snapshots)

const RECIPIENTS = 'public keys of age, such as `age-keygen -y KEY` prints'

/** Where the node keeps its data. */
export const DATA_SETTINGS = {
  data_dir: setting(
    path(),
    unset('$STATE_DIRECTORY, else /var/lib/constellation as root, else ~/.local/share/constellation'),
    'Folder for the identity, the log and the snapshots of this node.',
    'dataDir',
    { flag: '--data-dir' },
  ),
}

/** The absolute path of the data directory. */
export function dataDirConfig(given: Given): string {
  // systemd separates several state directories with colons; the first one is ours.
  const state = given.surroundings.env.STATE_DIRECTORY?.split(':')[0]
  const usual = process.getuid?.() === 0 ? '/var/lib/constellation' : '~/.local/share/constellation'
  return given.fields(DATA_SETTINGS).dataDir ?? absolutePath(state || usual, given.surroundings.env)
}

/** The settings below `snapshots`. */
export const SNAPSHOTS_SETTINGS = {
  'snapshots.every': snapshots(
    duration('1s', '720h'),
    unset('none: no snapshots are saved'),
    'How often this node saves all keys to a snapshot file, if any has changed.',
    'everyMs',
  ),
  'snapshots.keep': snapshots(integer(1, 10_000), '24', 'How many snapshot files are kept.', 'keep'),
  'snapshots.directory': snapshots(
    path(),
    unset('snapshots in data_dir'),
    'Folder of the snapshot files.',
    'directory',
  ),
  'snapshots.recipients': snapshots(
    list(text(RECIPIENTS, (key) => key)),
    described('[]: the files are not encrypted', []),
    'Keys for which the snapshot files are encrypted.',
    'recipients',
  ),
}

/** The settings below `snapshots` with their defaults. */
export function snapshotsConfig(given: Given, dataDir: string): Config['snapshots'] {
  const { everyMs, keep, directory, recipients } = given.fields(SNAPSHOTS_SETTINGS)
  // The refusal of a single value would quote it, and it may be the secret key.
  if (!recipients.every((key) => /^age1[a-z\d]{50,}$/.test(key)))
    given.refuse(
      'snapshots.recipients',
      'has an entry that is no public key of age',
      `a list of ${RECIPIENTS}`,
    )
  if (everyMs === null) {
    const idle = Object.keys(SNAPSHOTS_SETTINGS).find((key) => given.found.has(key))
    if (idle !== undefined) given.warn(idle, 'has no effect without snapshots.every: no snapshots are saved')
    return null
  }
  return { everyMs, keep, directory: directory ?? join(dataDir, 'snapshots'), recipients }
}
