import { once } from 'node:events'
import { serveCalls } from '../../helpers/inside/server.ts'
import { examineNames } from '../../host-files/helper/contents.ts'
import { findServedDatabases } from '../../host-files/helper/databases.ts'
import { compareFiles, editFiles } from '../../host-files/helper/edits.ts'
import { identifyNames } from '../../host-files/helper/identity.ts'
import { findImmovablePaths, identifyFiles } from '../../host-files/helper/immovable.ts'
import { listStored } from '../../host-files/helper/listing.ts'
import { deleteMarkFiles, readMarkFiles, replaceMarkFile } from '../../host-files/helper/marks.ts'
import {
  changeNames,
  hideNames,
  linkNames,
  planNames,
  showNames,
  unlinkNames,
} from '../../host-files/helper/names.ts'
import { lookAt, putInPlace } from '../../host-files/helper/place-files.ts'
import { completeSwap, createPaths, discardSwap, planSwap } from '../../host-files/helper/swaps.ts'
import {
  eraseInTrash,
  forgetInTrash,
  listTrash,
  moveToTrash,
  noteGroupInTrash,
  noteInTrash,
  takeFromTrash,
} from '../../host-files/helper/trash.ts'
import { encodeError } from '../errors.ts'
import { carryExcluded } from './excluded.ts'
import { serveStore } from './rest-server.ts'
import { surveyParts } from './survey.ts'

const TASKS = {
  ...{ serveTasks, identifyNames, readMarkFiles, replaceMarkFile, deleteMarkFiles },
  ...{ noteInTrash, noteGroupInTrash, moveToTrash, listTrash, takeFromTrash, eraseInTrash, forgetInTrash },
  ...{ serveStore, createPaths, planSwap, completeSwap, discardSwap },
  ...{ planNames, changeNames, linkNames, unlinkNames, showNames, hideNames, examineNames },
  ...{ findImmovablePaths, identifyFiles, findServedDatabases },
  ...{ surveyParts, carryExcluded, lookAt, putInPlace, listStored, compareFiles, editFiles },
}
export type BackupHelperTasks = typeof TASKS

/** What `serveTasks` answers. A failure is a line of `encodeError`. */
export type TaskOutcome = { readonly result: unknown } | { readonly failure: string }

/** Runs the task of this name with the arguments in JSON, prints its result or its error, and returns the exit code. */
export async function runTask([task = '', args = '[]']: readonly string[]): Promise<number> {
  const outcome = await perform(task, JSON.parse(args))
  if ('failure' in outcome) process.stderr.write(outcome.failure)
  else process.stdout.write(`${JSON.stringify(outcome.result)}\n`)
  return 'failure' in outcome ? 1 : 0
}

/** Runs the tasks that the agent sends to this helper's socket, and resolves when it listens. */
async function serveTasks(): Promise<void> {
  await once(
    serveCalls(({ method, args }) => perform(method, args)),
    'listening',
  )
}

async function perform(task: string, args: readonly unknown[]): Promise<TaskOutcome> {
  try {
    return { result: (await Reflect.get(TASKS, task)(...args)) ?? null }
  } catch (error) {
    return { failure: encodeError(error) }
  }
}
