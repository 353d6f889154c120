import type { HostOperation, ProjectOperation } from '../operation.ts'
import { ADVICE } from './advice.ts'
import { BACKUPS } from './backups.ts'
import { BROWSER } from './browser.ts'
import { BY_HAND } from './by-hand.ts'
import { BY_HOST } from './by-host.ts'
import { CONFIGURATION } from './configuration.ts'
import { CONFIRM } from './confirm.ts'
import { CRASHES } from './crashes.ts'
import { EDITS } from './edits.ts'
import { EVERY_HOST } from './every-host.ts'
import { FILES } from './files.ts'
import { FOLDERS } from './folders.ts'
import { HOSTS } from './hosts.ts'
import { KIT } from './kit.ts'
import { LOGINS, OLD_COPY, OLD_SNAPSHOT } from './logins.ts'
import { MOUNTS } from './mounts.ts'
import { NAMES } from './names.ts'
import { ORDINARY } from './ordinary.ts'
import { PAIR } from './pair.ts'
import { PROJECTS } from './projects.ts'
import { SET_BACK } from './set-back.ts'
import { SETTINGS } from './settings.ts'
import { SILENCE } from './silence.ts'
import { SOPS } from './sops.ts'
import { TRASH } from './trash.ts'

export const PROJECT_OPERATIONS: Readonly<Record<string, ProjectOperation>> = {
  ...EDITS,
  ...PROJECTS,
  ...BACKUPS,
  ...SETTINGS,
  ...FILES,
  ...CONFIGURATION,
  ...BY_HAND,
  ...ADVICE,
  ...SOPS,
  ...CONFIRM,
  ...TRASH,
  ...FOLDERS,
  ...MOUNTS,
  ...NAMES,
  ...KIT,
  ...LOGINS,
  ...BROWSER,
}

export const HOST_OPERATIONS: Readonly<Record<string, HostOperation>> = {
  ...BY_HOST,
  ...HOSTS,
  ...CRASHES,
  ...ORDINARY,
  ...SILENCE,
  ...PAIR,
  ...EVERY_HOST,
  ...SET_BACK,
  ...OLD_COPY,
  ...OLD_SNAPSHOT,
}
