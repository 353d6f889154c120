import { short } from '../../../../providers/sources/source.ts'
import { counted, listed } from '../../../../runtime/words.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import { confirmByName } from '../../../cli/setup/dialogue.ts'
import type { RollbackAnswer, SourceDetail } from '../api/answers.ts'
import { call, pathOf, refusalOf } from './calls.ts'
import { fetchedToAllHosts, onAllHosts, type SourceWatchGoal } from './goals.ts'
import { type SourceWatchOptions, watchSource } from './watch.ts'
import { contentText } from './words.ts'

export interface SourceRemoveOptions extends ClientOptions {
  readonly yes?: boolean
}

/** The agent first copies what it lacks of the revision. */
const ROLLBACK_TIMEOUT_MS = 3_600_000
const QUIET_MS = 2000

/** `files fetch`. */
export async function runFetch(io: CliIo, name: string, options: SourceWatchOptions): Promise<void> {
  const api = await connect(options, io)
  const response = await api.send(pathOf(name, 'fetch'), { method: 'POST', query: { wait: '0s' } })
  // A fetch that has failed at once is told like any other.
  if (![200, 202, 502].includes(response.status)) throw refusalOf(api, response)
  await finish(
    io,
    api,
    name,
    options,
    options.detach ? `Asked for a fetch of ${name}.` : null,
    {},
    fetchedToAllHosts,
  )
}

/** `files rollback`. */
export async function runRollback(
  io: CliIo,
  name: string,
  revision: string | undefined,
  options: SourceWatchOptions,
): Promise<void> {
  const api = await connect(options, io)
  const request = { method: 'POST', json: { revision }, timeoutMs: ROLLBACK_TIMEOUT_MS } as const
  const slow = setTimeout(() => io.note('Getting the files of that revision from the other hosts'), QUIET_MS)
  const answer = await call<RollbackAnswer>(api, pathOf(name, 'rollback'), request).finally(() =>
    clearTimeout(slow),
  )
  const [from, to] = [short(answer.from.id), short(answer.to.id)]
  const told =
    from === to
      ? `${name} is on ${to} already.`
      : `Rolled ${name} back from ${from} to ${to}, until it gets new files. \`constellation files rollback ${name} ${from}\` undoes that.`
  await finish(io, api, name, options, told, answer, onAllHosts)
}

/** `files remove`. */
export async function runRemove(io: CliIo, name: string, options: SourceRemoveOptions): Promise<void> {
  const api = await connect(options, io)
  const source = await call<SourceDetail>(api, pathOf(name))
  const { origin, revision, hosts, usedBy } = source
  // The agent refuses a source that is in use, so nobody is asked in vain.
  if (origin === null && revision !== null && usedBy.length === 0 && options.yes !== true)
    await confirmByName(io, name, [
      `${name} was pushed, so it cannot be fetched again. This deletes its ${counted(source.history.length, 'revision')} for good; the current one has ${contentText(revision)}.`,
    ])
  await call(api, pathOf(name), { method: 'DELETE' })
  const folders = hosts.flatMap(({ node, targets }) => targets.map(({ folder }) => ({ node, folder })))
  const named = listed(folders.map(({ node, folder }) => `${folder} on ${node}`))
  if (options.json === true) io.writeJson({ name, folders })
  else io.print([`Removed ${name}.`, ...(named === '' ? [] : [`What \`files sync\` wrote stays: ${named}.`])])
}

/** Tells of a change, and watches it unless `--detach`. @param more fields for `--json` */
export async function finish(
  io: CliIo,
  api: ApiClient,
  name: string,
  options: SourceWatchOptions,
  told: string | null,
  more: object,
  goal: SourceWatchGoal,
): Promise<void> {
  if (told !== null && options.json !== true) io.print(told)
  if (options.detach !== true) await watchSource(io, api, name, options, more, goal)
  else if (options.json === true) io.writeJson({ name, ...more })
  else io.print(`The cluster goes on by itself; \`constellation files list ${name}\` shows how far it is.`)
}
