import { lasting } from '../../../../../runtime/words.ts'
import { connect } from '../../../../cli/client-command.ts'
import { CliError } from '../../../../cli/errors.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { separationLines } from '../../account/separation.ts'
import type { ProjectDetail } from '../../api/answers.ts'
import type { StandbyDetail } from '../../api/standby-answers.ts'
import { call, pathOf } from '../calls.ts'
import { type AskingOptions, warnAndConfirm } from '../changes.ts'
import { resolveGroup } from '../groups.ts'
import { moveGoal } from '../watching/goals.ts'
import { watchChange } from '../watching/watch.ts'

/** `projects takeover`. */
export async function runTakeover(io: CliIo, address: string, options: AskingOptions): Promise<void> {
  const name = await resolveGroup(io, options, address, 'with-standby')
  const api = await connect(options, io)
  const { standby, mayBeStale } = await call<ProjectDetail>(api, pathOf(name))
  if (mayBeStale && standby?.node) {
    io.note([ageLine(standby), ...quorumLines(address, standby)])
    throw new CliError('CLI_FAILED', 'a takeover needs a quorum, and this node has none; nothing has changed')
  }
  const post = (dryRun: boolean): Promise<ProjectDetail> =>
    call(api, pathOf(name, 'takeover'), { method: 'POST', json: { dryRun } })
  const { move, data } = await post(true)
  await warnAndConfirm(io, address, options, [
    ...(standby ? [ageLine(standby)] : []),
    ...(standby?.obstacle ? [`The start will probably fail: ${standby.obstacle}.`] : []),
    `${address} starts on ${move?.to} without the writes that ${move?.from} has accepted since. Those are kept aside on ${move?.from}, and never merged.`,
    ...separationLines({ data }, move?.from),
    // A holder that answers is stopped first.
    ...(move?.step === 'stopping'
      ? []
      : [`Make sure that ${move?.from} is off. If it is only cut off, ${address} may run twice.`]),
  ])
  const project = await post(false)
  await watchChange(io, api, project, moveGoal(project.move?.id ?? ''), options)
}

/** `projects start --without-quorum`. No host can report without a quorum, so there is nothing to watch. */
export async function runWithoutQuorum(io: CliIo, address: string, options: AskingOptions): Promise<void> {
  const name = await resolveGroup(io, options, address, 'with-standby')
  const api = await connect(options, io)
  const { standby, mayBeStale } = await call<ProjectDetail>(api, pathOf(name))
  if (!mayBeStale)
    throw new CliError('CLI_FAILED', 'this node has a quorum', { remedy: 'leave out --without-quorum' })
  if (standby === undefined)
    throw new CliError('CLI_FAILED', `"${name}" has no standby; bring the other hosts back`)
  const { holder, node } = standby
  await warnAndConfirm(io, address, options, [
    `${holder} cannot tell whether ${node ?? 'another host'} has taken over. Go ahead only if that host is off.`,
    `If it has taken over, ${name} runs twice, and all that is written on ${holder} is set aside when the hosts meet again.`,
  ])
  const project = await call<ProjectDetail>(api, pathOf(name, 'start-without-quorum'), { method: 'POST' })
  if (options.json === true) io.writeJson({ project })
  else
    io.print(
      `${holder} starts ${name}; \`docker ps\` shows how far it is. The protection resumes with the quorum.`,
    )
}

function ageLine({ node, ageMs }: StandbyDetail): string {
  return ageMs === null
    ? `${node} does not say how old its copy is.`
    : `The copy on ${node} is ${lasting(ageMs)} old.`
}

function quorumLines(name: string, { holder, node }: StandbyDetail): readonly string[] {
  return [
    'If you can, bring back the hosts that `constellation status` names. That loses nothing.',
    `Otherwise make sure that they are off, and give ${node} a quorum of its own. Run on ${node}:`,
    '  sudo systemctl stop constellation',
    '  sudo -u constellation constellation raft recover --data-dir /var/lib/constellation',
    '  (repeat that command with the --confirm option that it prints)',
    '  sudo systemctl start constellation',
    '  (wait half a minute)',
    `  sudo constellation projects takeover ${name}`,
    `If ${holder} returns, run \`constellation invite\` on ${node}, and on ${holder} the printed command with --replace.`,
  ]
}
