import type { AccountEntry } from '../../../../providers/projects/data/account/account.ts'
import { selectorOf } from '../../../../providers/projects/model/data-keys.ts'
import type { Placement } from '../../../../providers/projects/model/project.ts'
import { externalVolumeInPool } from '../../../../providers/projects/spec/pooled-volume.ts'
import { command, setTo } from '../../../../providers/projects/spec/remedy.ts'
import { given } from '../../../../runtime/json.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import { confirmByName } from '../../../cli/setup/dialogue.ts'
import { terminalUser } from '../../../cli/terminal-user.ts'
import { unreadableWarning } from '../backups/status.ts'
import type { DataAccount } from '../contract/account.ts'
import type { ProjectDetail } from '../contract/answers.ts'
import { call, pathOf, reportedPath } from './calls.ts'
import { cliFailure } from './errors.ts'
import { resolveGroup } from './groups.ts'
import { fetchAccount, fetchAccountAfter } from './procedures/account.ts'
import { doomedSection, placeSection, silentLines } from './procedures/account-lines.ts'
import { type BegunVerb, beginChange, type ChangeBody } from './procedures/change.ts'
import { dataLines, move } from './procedures/move.ts'
import { rollBack } from './procedures/rollback.ts'
import { fateLines } from './procedures/trash.ts'
import { describeTrashed } from './procedures/trash-lines.ts'
import type { AskingOptions } from './questions.ts'
import { type CommandResult, joinMessages, printResult } from './result.ts'
import { goalAfter } from './watching/goals.ts'
import { type ProjectWatchOptions, watchBegun, watchChange } from './watching/watch.ts'
import { settingWords } from './words.ts'

export interface ScaleOptions extends ProjectWatchOptions {
  readonly cpu?: number
}

export interface MoveOptions extends AskingOptions {
  readonly from?: string
  readonly empty?: boolean
  readonly acceptLoss?: boolean
  readonly rejoin?: boolean
  readonly existing?: boolean
}

export interface ProjectRemoveOptions extends AskingOptions {
  readonly volumes?: boolean
}

/** Sends the agent a command that changes a project, such as `stop` or `move`, and watches the change until it ends. */
export async function runChange(
  io: CliIo,
  name: string,
  verb: BegunVerb,
  options: ProjectWatchOptions,
  json?: ChangeBody,
): Promise<void> {
  const api = await connect(options, io)
  await watchBegun(io, api, await beginChange(api, terminalUser(io, options), name, verb, json), options)
}

/** Runs `projects rollback`. */
export async function runRollback(
  io: CliIo,
  name: string,
  to: number | undefined,
  options: AskingOptions,
): Promise<void> {
  const api = await connect(options, io)
  await watchBegun(io, api, await rollBack(api, terminalUser(io, options), name, to), options)
}

/** Runs `projects scale`, which changes the number of replicas. */
export async function runScale(
  io: CliIo,
  address: string,
  copies: Placement['copies'],
  options: ScaleOptions,
): Promise<void> {
  const name = await resolveGroup(io, options, address, 'without-data')
  await runChange(io, name, 'scale', options, { copies, ...given({ cpu: options.cpu }) })
}

/** Runs `projects move`, which moves a project or one of its service groups to another host. */
export async function runMove(io: CliIo, address: string, to: string, options: MoveOptions): Promise<void> {
  const name = await resolveGroup(io, options, address, 'main')
  const api = await connect(options, io)
  await watchBegun(
    io,
    api,
    await move(api, terminalUser(io, options), { address, name }, { ...options, to }),
    options,
  )
}

/** Runs `projects unfollow`, which stops deploying a project from new revisions of its file source. */
export async function runUnfollow(io: CliIo, name: string, options: ClientOptions): Promise<void> {
  const api = await connect(options, io)
  const { follows } = await call<ProjectDetail>(api, reportedPath(name))
  const project = await call<ProjectDetail>(api, pathOf(name, 'source'), { method: 'DELETE' })
  if (options.json === true) return io.writeJson({ project })
  const holds = follows ? `${name} no longer follows ${follows.source}.` : `${name} follows no source.`
  printResult(io, options, { holds })
}

/** Runs `projects remove`, which removes a project, and with `--volumes` its data. */
export async function runRemove(io: CliIo, name: string, options: ProjectRemoveOptions): Promise<void> {
  const { volumes = false } = options
  const api = await connect(options, io)
  const detail = await call<ProjectDetail>(api, reportedPath(name))
  const paths = volumes ? includedPaths(detail) : []
  // An agent of 0.7.0 cannot list a project's data, and decides by itself what it deletes.
  const account = volumes ? await fetchAccount(api, name) : null
  const doomed = account?.places.filter(({ sparedBecause }) => sparedBecause === null)
  const included = includedLines(paths, account?.places ?? [])
  const data =
    account && doomed
      ? [
          ...doomedSection(doomed, true),
          ...placeSection(
            'Spares',
            account.places.filter((each) => !doomed.includes(each) && each.state !== 'trash'),
            (each) => each.sparedBecause,
          ),
          ...silentLines(account),
        ]
      : dataLines(detail, volumes ? 'Deletes' : 'Keeps')
  const unreadable = unreadableWarning(detail.backups?.tasks ?? [])
  const backups = `Its backups stay${unreadable ? `, but ${unreadable}` : ''}.`
  const warning = account
    ? [
        doomed?.length
          ? `This deletes these data of ${name}, and the snapshots in its pools.`
          : `This deletes none of the data of ${name}.`,
        ...fateLines(account, doomed ?? []),
        backups,
      ].join(' ')
    : `This deletes the data of ${name} for good, also its snapshots, its standby copy, unsent writes, and older copies that moves, conversions, restores and removed services have left on its hosts. ${backups}`
  const lines = volumes ? [warning, ...data, ...included] : [...data, ...poolWarning(detail)]
  if (volumes && options.yes !== true) await confirmByName(io, name, lines)
  // The agent would read an empty list of data to delete as no limit, and would delete all data, so "none" is sent instead.
  const query = {
    volumes: volumes && 'true',
    places: doomed && (doomed.map(({ id }) => id).join() || 'none'),
  }
  const project = await call<ProjectDetail>(api, pathOf(name), { method: 'DELETE', query })
  const isUntold = data.length + included.length > 0 && (!volumes || options.yes === true)
  if (isUntold && options.json !== true) io.print(lines)
  const amend = async (result: CommandResult): Promise<CommandResult> => {
    if (!volumes) return data.length === 0 || io.exitCode ? result : { ...result, ...describeKeptData(name) }
    const after = account && !options.json && !options.detach ? await fetchAccountAfter(api, account) : null
    if (account === null || after === null) return result
    io.print(survivorLines(account, after, io.exitCode === 0))
    const { cost, next, details } = describeTrashed(account, after, true)
    return { holds: result.holds, cost: joinMessages(result.cost, result.next, cost), next, details }
  }
  await watchChange(io, api, project, goalAfter(project), { ...options, amend })
}

/** Lists the data that `remove --volumes` has copied out of a btrfs pool and, once the removal has ended, those that it has left in place. */
function survivorLines(account: DataAccount, after: DataAccount, hasEnded: boolean): readonly string[] {
  const doomed = account.places.filter(({ sparedBecause }) => sparedBecause === null)
  const left = after.places.filter(
    ({ id, node, state }) =>
      (state === 'live' ? account.places : doomed).some((each) => each.id === id) &&
      !after.silent.includes(node),
  )
  const givenBack = after.places.filter(
    ({ id, state }) => state !== 'trash' && !account.places.some((each) => each.id === id),
  )
  const whyLeft = ({ id, node, sparedBecause }: AccountEntry): string | null =>
    sparedBecause ??
    (doomed.some((each) => each.id === id && each.inside?.some(({ isGivenBack }) => isGivenBack))
      ? `your files could not be copied out of it; the log of ${node} says why`
      : null)
  return [
    ...(hasEnded ? placeSection('Stays', left, whyLeft) : []),
    ...placeSection('Kept', givenBack, ({ state }) =>
      state === 'other' ? 'copied out of the pool, since its name is not free' : 'copied out of the pool',
    ),
  ]
}

/** Returns the keys of the bind mounts whose files are in a btrfs pool. @throws CliError for an external volume there, which the agent would refuse */
function includedPaths(project: ProjectDetail): readonly string[] {
  const keys = (project.groups ?? [project]).flatMap(({ data }) =>
    data.flatMap(({ key, isIncluded }) => (isIncluded ? key : [])),
  )
  const volume = keys.find((key) => key.startsWith('volume:'))
  if (volume === undefined) return keys
  throw cliFailure(
    String(externalVolumeInPool(selectorOf(volume)).wording.message),
    `first deploy with ${settingWords(setTo('standby', false))}, which gives the volume its data back, or leave out --volumes`,
  )
}

/** Warns of bind mounts whose files a removal deletes with the btrfs pool. The primary host normally copies them out, but not if it is down or too old. */
function includedLines(keys: readonly string[], places: readonly AccountEntry[]): readonly string[] {
  const givenBack = places.flatMap(({ inside = [] }) => inside.filter((each) => each.isGivenBack))
  const lost = keys.filter((key) => !givenBack.some((each) => each.key === key))
  if (lost.length === 0) return []
  const paths = lost.map((key) => JSON.stringify(selectorOf(key))).join(', ')
  return [
    `warning: this deletes the files in ${paths}, which are in the pool. To keep them, first deploy with ${settingWords(setTo('standby', false))}.`,
  ]
}

function poolWarning(project: ProjectDetail): readonly string[] {
  return (project.groups ?? [project]).some(({ standby }) => standby?.epoch)
    ? [
        'warning: the data stay in a pool, which plain Compose cannot rely on: it may find them missing or stale.',
      ]
    : []
}

/** Tells the user how to find and reuse the data that `projects remove` has kept. */
function describeKeptData(name: string): Omit<CommandResult, 'holds'> {
  return {
    cost: `\`constellation projects data ${name}\` lists the data on all hosts, and a new deploy continues with them.`,
    next: `For plain Compose, deploy it again and run ${command`projects release ${name}`} instead of \`remove\`.`,
  }
}
