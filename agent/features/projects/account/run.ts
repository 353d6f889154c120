import { type AccountEntry, accountPlaceText } from '../../../../providers/projects/data/account/account.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { confirmByName } from '../../../cli/setup/dialogue.ts'
import { STALE_NOTE } from '../../../cli/table.ts'
import { CHANGE_TIMEOUT_MS, call, pathOf, refusalOf } from '../cli/calls.ts'
import type { DataAccount } from './answers.ts'
import { accountLines, isDisposable, placeSection } from './lines.ts'

export interface DataOptions extends ClientOptions {
  readonly yes?: boolean
  readonly delete?: string
}

const DELETE_MS = 31 * 60_000

/** Returns the account of a project; null if the agent is too old to have one. @throws CliError */
export async function fetchAccount(api: ApiClient, name: string): Promise<DataAccount | null> {
  const response = await api.send(pathOf(name, 'data'), { timeoutMs: CHANGE_TIMEOUT_MS })
  if (response.status === 404) return null
  if (response.status !== 200) throw refusalOf(api, response)
  return api.parse(response.body) as DataAccount
}

/** `projects data`. */
export async function runData(io: CliIo, name: string, options: DataOptions): Promise<void> {
  const api = await connect(options, io)
  const account = await fetchAccount(api, name)
  if (account === null)
    throw new CliError(
      'CLI_FAILED',
      `the agent at ${api.address} is too old for this command; upgrade and restart it`,
    )
  if (account.mayBeStale) io.note([STALE_NOTE])
  if (options.delete === undefined)
    return options.json === true ? io.writeJson(account) : io.print(accountLines(account))
  const chosen =
    options.delete === 'replaced' ? account.places.filter(isDisposable) : [namedIn(account, options.delete)]
  const kept =
    options.delete === 'replaced'
      ? account.places.filter((each) => each.state === 'replaced' && !chosen.includes(each))
      : []
  const keptLines = placeSection('Keeps', kept, ({ keptBecause }) => keptBecause)
  if (chosen.length > 0 && options.yes !== true) {
    const lines = [
      `This deletes old data of ${name} for good.`,
      ...placeSection('Deletes', chosen),
      ...keptLines,
    ]
    await confirmByName(io, name, lines)
  }
  for (const { id, node, place } of chosen) {
    await call(api, pathOf(name, `data/${id}`), { method: 'DELETE', timeoutMs: DELETE_MS })
    if (options.json !== true) io.print(`Deleted ${accountPlaceText(place)} on ${node}.`)
  }
  const places = account.places.filter((each) => !chosen.includes(each))
  if (options.json === true) io.writeJson({ ...account, places, deleted: chosen })
  else if (chosen.length === 0) io.print([`${name} has no replaced data that may be deleted.`, ...keptLines])
  else if (options.yes === true) io.print(keptLines)
}

function namedIn({ project, places, silent }: DataAccount, id: string): AccountEntry {
  const entry = places.find((each) => each.id === id)
  const unasked = silent.length > 0 ? `, but ${silent.join(', ')} did not answer` : ''
  if (entry === undefined)
    throw new CliError(
      'CLI_FAILED',
      `no place of "${project}" has the id ${JSON.stringify(id)}${unasked}; \`constellation projects data ${project}\` lists them`,
    )
  if (entry.keptBecause !== null)
    throw new CliError(
      'CLI_FAILED',
      `${accountPlaceText(entry.place)} on ${entry.node} stays, since ${entry.keptBecause}`,
    )
  return entry
}
