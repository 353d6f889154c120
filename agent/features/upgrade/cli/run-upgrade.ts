import { hash } from 'node:crypto'
import { FILES_MAX } from '../../../../providers/upgrade/exchange.ts'
import { distinct } from '../../../../runtime/json.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import type { ClientOptions } from '../../../cli/client-command.ts'
import { connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import { readInput } from '../../../cli/input.ts'
import type { CliIo } from '../../../cli/io.ts'
import { Dialogue } from '../../../cli/setup/dialogue.ts'
import type { UpgradePlan } from '../plan.ts'
import type { UpgradeRun } from '../run.ts'
import type { UpgradeState } from '../upgrades.ts'
import { follow, localFailure } from './follow.ts'
import { leftOutLines, planLines, reasonLines, resultLines, runs, standingLine, stoppedLine } from './text.ts'

const PATH = '/api/v1/upgrade'
/** The agent bounds the check of each host, and a large cluster has many. */
const LONG = { method: 'PUT', timeoutMs: 3_600_000 } as const

/** Plans, starts and follows an upgrade, or follows or aborts the one that is there. @throws CliError */
export async function runUpgrade(files: readonly string[], flags: UpgradeFlags, io: CliIo): Promise<void> {
  if (flags.abort && (files.length > 0 || flags.dryRun || flags.skip))
    throw new CliError('CLI_USAGE', '--abort takes no file, --skip or --dry-run')
  if (files.length > FILES_MAX)
    throw new CliError(
      'CLI_USAGE',
      `name at most ${FILES_MAX} files: the packages of one release, one for each architecture`,
    )
  const packages = new Map<string, Buffer>()
  for (const file of files) {
    const bytes = await readInput(file, io)
    packages.set(hash('sha256', bytes), bytes)
  }
  const api = await connect(flags, io)
  const { run: last } = await stateOf(api)
  const finish = (plan: UpgradePlan | null, run: UpgradeRun | null, lines: readonly string[]): void =>
    flags.json ? io.writeJson({ plan, run }) : io.print(lines)
  if (flags.abort) {
    const run = (await api.expectJson(PATH, { method: 'DELETE' })) as UpgradeRun
    return finish(null, run, resultLines(run))
  }
  let plan: UpgradePlan | null = null
  let run = last
  if (run?.state === 'running') {
    requireSameFiles(run, [...packages.keys()])
    const lines = [`The upgrade to ${run.version} is under way: ${standingLine(run)}`]
    if (flags.dryRun) return finish(null, run, lines)
    io.note(lines)
  } else {
    if (run?.state === 'stopped') io.note(stoppedLine(run))
    plan = await makePlan(api, packages, flags, io)
    const refusal = refusalLines(plan)
    if (refusal.length > 0) io.exitCode = 1
    if (refusal.length > 0) return flags.json ? finish(plan, null, []) : io.note(refusal)
    if (plan.steps.length === 0 && plan.stopped === undefined) {
      const current = `${runs(plan.hosts.map(({ node }) => node))} ${plan.version} already.`
      return finish(plan, null, [current, ...leftOutLines(plan)])
    }
    if (flags.dryRun) return finish(plan, null, planLines(plan))
    await confirm(plan, flags, io)
    run = (await api.expectJson(PATH, { ...LONG, query: { plan: plan.id } })) as UpgradeRun
    io.note('The upgrade has started, and goes on if this command ends.')
  }
  const ended = await follow(api, run, io)
  if (ended.state !== 'done') io.exitCode = 1
  finish(plan, ended, resultLines(ended))
}

async function stateOf(api: ApiClient): Promise<UpgradeState> {
  const response = await api.send(PATH).catch((error: unknown) => Promise.reject(localFailure(api) ?? error))
  if (response.status === 200) return api.parse(response.body) as UpgradeState
  if (response.status !== 404) throw api.refusal(response)
  throw new CliError('CLI_FAILED', `the agent at ${api.address} is of a release without \`upgrade\``, {
    remedy: 'upgrade each host by hand this once: `sudo apt install ./FILE.deb`, and the leader last',
  })
}

function requireSameFiles({ version, digests }: UpgradeRun, named: readonly string[]): void {
  if (!named.every((each) => digests.includes(each)))
    throw new CliError('CLI_BUSY', `an upgrade to ${version} from another package is under way`, {
      remedy: 'follow it with `sudo constellation upgrade`, or end it with --abort',
    })
}

async function makePlan(
  api: ApiClient,
  packages: ReadonlyMap<string, Buffer>,
  { skip = [] }: UpgradeFlags,
  io: CliIo,
): Promise<UpgradePlan> {
  const query = new URLSearchParams()
  for (const [digest, body] of packages) {
    await api.expect(`${PATH}/packages/${digest}`, { ...LONG, body })
    query.append('package', digest)
  }
  for (const node of distinct(skip)) query.append('skip', node)
  if (io.isAttended) io.note('Each host fetches and checks the release.')
  return (await api.expectJson(`${PATH}/plan?${query}`, LONG)) as UpgradePlan
}

/** Why the plan cannot start; none if it can. */
function refusalLines({ version, refusals, obstacles, leftOut, stopped }: UpgradePlan): readonly string[] {
  if (version !== null && refusals.length + obstacles.length === 0) return []
  const areAllLeftOut = version === null && refusals.length === 0
  const reasons = [...reasonLines(areAllLeftOut ? leftOut : refusals), ...obstacles]
  const ways = [
    refusals.length > 0
      ? 'Repeat the command with a release that the hosts accept, or when the reason is gone.'
      : 'Repeat the command when that has changed.',
    ...(version !== null && refusals.length > 0 ? ['`--skip NODE` leaves a host out.'] : []),
    ...(stopped === undefined ? [] : ['`--abort` gives the stopped upgrade up.']),
  ]
  return [
    `constellation: the upgrade cannot ${stopped === undefined ? 'start' : 'go on'}, and nothing was installed`,
    ...reasons.map((line) => `  ${line}`),
    ways.join(' '),
  ]
}

async function confirm(plan: UpgradePlan, { yes, json }: UpgradeFlags, io: CliIo): Promise<void> {
  using dialogue = yes || json ? null : Dialogue.on(io)
  const lines = [...planLines(plan), '']
  if (dialogue === null) io.note(lines)
  if (yes) return
  if (dialogue === null)
    throw new CliError('CLI_USAGE', 'nothing was installed', {
      remedy: 'add --yes to go ahead without a question',
    })
  if (!/^y(es)?$/i.test((await dialogue.ask([...lines, 'Go ahead? [y/N]'])) ?? ''))
    throw new CliError('CLI_ABORTED', 'nothing was installed')
}

export interface UpgradeFlags extends ClientOptions {
  readonly skip?: readonly string[]
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly abort?: boolean
}
