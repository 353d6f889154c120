import type { FeatureSettings } from '../../config/feature-settings.ts'
import { settingsOf } from '../../config/setting.ts'
import { flag, integer } from '../../config/values.ts'

/** How this host keeps the files of sources. */
export interface FilesOptions {
  readonly keepsCopies: boolean
  /** The most that the files of one revision may hold together. */
  readonly mebibytesMax: number
}

const setting = settingsOf((options: FilesOptions) => options)

const TABLE = {
  'files.copies': setting(
    flag(),
    'true',
    'Whether this host keeps a copy of each source in data_dir. Without, it neither fetches nor serves `files sync`, `files push` and mounts.',
    'keepsCopies',
  ),
  'files.size_max_mb': setting(
    integer(1, 1_048_576),
    '8192',
    'The most MiB that the files of one revision of a source may hold together.',
    'mebibytesMax',
    { class: 'cluster', reloadable: true },
  ),
}

export const FILES_SETTINGS: FeatureSettings<FilesOptions> = {
  table: TABLE,
  read: (given) => given.fields(TABLE),
}
