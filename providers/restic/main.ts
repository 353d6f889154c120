/* The program of the helper containers, which work on the files of the host as root. It loads no library, so that it starts fast. */

import { encodeError } from './errors.ts'
import { examineNames } from './helper/contents.ts'
import { compareFiles, editFiles } from './helper/edits.ts'
import { carryExcluded } from './helper/excluded.ts'
import { identifyNames } from './helper/identity.ts'
import { findImmovablePaths, identifyFiles } from './helper/immovable.ts'
import { listStored } from './helper/listing.ts'
import { changeNames, hideNames, linkNames, planNames, showNames, unlinkNames } from './helper/names.ts'
import { lookAt, putInPlace } from './helper/place-files.ts'
import { serveStore } from './helper/rest-server.ts'
import { surveyParts } from './helper/survey.ts'
import { completeSwap, createPaths, discardSwap, planSwap } from './helper/swaps.ts'
import {
  eraseInTrash,
  forgetInTrash,
  listTrash,
  moveToTrash,
  noteGroupInTrash,
  noteInTrash,
  takeFromTrash,
} from './helper/trash.ts'

const TASKS = {
  identifyNames,
  ...{ noteInTrash, noteGroupInTrash, moveToTrash, listTrash, takeFromTrash, eraseInTrash, forgetInTrash },
  ...{ serveStore, createPaths, planSwap, completeSwap, discardSwap },
  ...{ planNames, changeNames, linkNames, unlinkNames, showNames, hideNames, examineNames },
  ...{ findImmovablePaths, identifyFiles },
  ...{ surveyParts, carryExcluded, lookAt, putInPlace, listStored, compareFiles, editFiles },
}
export type BackupHelperTasks = typeof TASKS

const [task = '', args = '[]'] = process.argv.slice(3)
Reflect.get(
  TASKS,
  task,
)(...JSON.parse(args)).then(
  (result: unknown) => process.stdout.write(`${JSON.stringify(result ?? null)}\n`),
  (error: unknown) => {
    process.stderr.write(encodeError(error))
    process.exitCode = 1
  },
)
