import type { Feature } from '../../contract/feature.ts'
import { filesCommand } from './cli/files-command.ts'
import { SOURCE_CODES } from './codes.ts'
import { FILES_SETTINGS, type FilesOptions } from './settings.ts'

/** Folders that the cluster fetches or is given, and keeps equal on its hosts. */
export const FILES: Feature<FilesOptions> = {
  name: 'files',
  settings: FILES_SETTINGS,
  codes: SOURCE_CODES,
  commands: [{ group: 'Services', summary: 'Keep a folder equal on all hosts', build: filesCommand }],
  load: () => import('./part.ts'),
}
