import type { Command } from 'commander'
import type { Takeover } from '../../cluster/recovery/takeover.ts'
import type { ApiClient } from '../api-client.ts'
import { type ClientOptions, clientCommand, connect } from '../client-command.ts'
import type { CliIo } from '../io.ts'

const TAKEOVER_MS = 60_000

export const FORCE_OPTION = [
  '--force',
  'with two hosts: go ahead although something answers at the address of the other host',
] as const

/** The options of the commands that take the cluster over. */
export interface TakeoverOptions extends ClientOptions {
  readonly yes?: boolean
  readonly force?: boolean
}

/** `constellation raft takeover`: regains the quorum on the remaining host of two. */
export function raftTakeoverCommand(io: CliIo): Command {
  return clientCommand(
    'takeover',
    'Regain the quorum in a cluster of two hosts whose other host is off. `projects takeover` does this too, and starts a project.',
    ['constellation raft takeover'],
  )
    .option('-y, --yes', 'do not ask first')
    .option(...FORCE_OPTION)
    .option('--json', 'print the API response as JSON')
    .action(async (options: TakeoverOptions) => {
      const api = await connect(options, io)
      const checked = await takeOverCluster(api, { ...options, dryRun: true })
      const { other, needed } = checked
      const risks = [
        clusterRiskLine(other),
        `Make sure that ${other} is off. If it is only cut off, both hosts may hold the same leases until they meet again.`,
      ]
      if (needed && options.yes === true) io.note(risks)
      else if (needed) await (await import('../setup/dialogue.ts')).confirmByName(io, other, risks)
      const result = needed ? await takeOverCluster(api, { ...options, dryRun: false }) : checked
      if (options.json === true) io.writeJson(result)
      else
        io.print(
          `This host has a quorum${needed ? '' : ' already'}. ${other} rejoins by itself when it returns.`,
        )
    })
}

/** Makes the agent's host the only voter, or only checks that it could be. @throws CliError with the agent's refusal */
export async function takeOverCluster(
  api: ApiClient,
  { dryRun, force }: { readonly dryRun: boolean; readonly force?: boolean },
): Promise<Takeover> {
  return (await api.expectJson('/api/v1/raft/takeover', {
    method: 'POST',
    json: { dryRun, force },
    timeoutMs: TAKEOVER_MS,
  })) as Takeover
}

/** Says what a takeover of the cluster gives up. */
export function clusterRiskLine(other: string): string {
  return `The cluster goes on without the changes that only ${other} has, such as a recent deploy. If ${other} has itself taken over since the hosts last met, that is undone, and its writes stay unused there.`
}
