import { type Command, Option } from 'commander'
import { HEALTHY_WITHIN_MS } from '../../../../../providers/projects/model/health-limit.ts'
import { duration, nonEmpty, repeated } from '../../../../cli/argument-values.ts'
import { clientCommand } from '../../../../cli/client-command.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { canaryShares } from '../../canary/options.ts'
import { DETACH_OPTION, EXIT_CODES, JSON_OPTION } from '../about.ts'
import { absolutePaths, byService, copies, hosts, percent, projectName } from '../values.ts'
import type { DeployOptions } from './deploy.ts'

export const CPU_OPTION = [
  '--cpu <percent>',
  'with a range of copies: the load of each to scale towards, in percent of one core',
  percent(100_000),
] as const

/** `constellation deploy`. */
export function deployCommand(io: CliIo): Command {
  return clientCommand(
    'deploy',
    `Run a Compose project on the cluster, or update it. It shows the plan, then the progress; the cluster goes on if you stop watching. Options for domains, hosts, copies, standby and health stay in force for later deploys. ${EXIT_CODES}`,
    [
      'sudo constellation deploy ./shop --copies 2',
      'sudo constellation deploy ./app --domain app.example.com --unpublish',
      'sudo constellation deploy ./shop --build',
      'sudo constellation deploy ./gitea --standby',
      'sudo constellation deploy ./miniflux --on db=n1 --copies miniflux=3',
      'sudo constellation deploy ./shop --dry-run',
      'sudo constellation deploy ./shop --canary 10',
      'sudo constellation deploy ./shop --canary 10,50 --step 5m',
      'sudo constellation deploy ./worker --on meta.zone=attic --copies 2..5 --cpu 70',
      'sudo constellation deploy -f compose.yaml -f compose.prod.yaml --name shop',
      'sudo constellation deploy --from infra stacks/shop --copies 2',
    ],
  )
    .argument(
      '[folder]',
      'the folder of the project, or its Compose file (default: the current folder, or the top of the source)',
      nonEmpty,
    )
    .option(
      '--from <source>',
      'take the files from this source of `constellation files`, now and at each of its revisions',
      nonEmpty,
    )
    .option('-f, --file <file>', 'Compose file; repeat it to merge several', repeated)
    .option('--profile <profile>', 'also run the services of this profile; repeatable', repeated)
    .option(
      '--build',
      'first build the services with build:, with your Docker or else on a host; with --from, hosts build each revision',
    )
    .addOption(
      new Option('--build-on <node>', 'as --build, on this host; local for your Docker')
        .argParser(nonEmpty)
        .implies({ build: true }),
    )
    .addOption(
      new Option(
        '--rebuild',
        'as --build, even if nothing has changed: pull the base images, and use no cache',
      ).implies({ build: true }),
    )
    .option('--name <project>', 'name of the project (default: as Compose chooses it)', projectName)
    .option(
      '--domain <domain>',
      'route this host name to the web port, with HTTPS where certificates are set up; NAME=SERVICE:PORT chooses the port; repeatable',
      repeated,
    )
    .option('--remove-domain <domain>', 'stop routing this host name, or all; repeatable', repeated)
    .option(
      '--unpublish',
      'do not publish the ports of the domains on the hosts, so that updates can run side by side',
    )
    .option('--no-unpublish', 'publish them as the files say')
    .option(
      '--on <hosts>',
      'any (at first), n1,n2 for a copy on each, or meta.zone=attic; db=n1 places one service; repeatable',
      byService(hosts),
    )
    .option(
      '--copies <n>',
      'number of copies (at first 1), each on another host; or a range such as 2..5; web=3 for one service; repeatable',
      byService(copies),
    )
    .option('--ungroup', 'forget which services earlier deploys have placed')
    .option(...CPU_OPTION)
    .option('--once', 'never run two copies at the same time, even if that means none for a while')
    .option('--no-once', 'take that back')
    .option('--standby', 'keep a copy of the local data on a second host, which takes over if the first dies')
    .option('--no-standby', 'go back to ordinary volumes, and delete the copy and all snapshots')
    .option(
      '--standby-on <node>',
      'as --standby, on this host; any lets the cluster choose again; db=n2 for one service; repeatable',
      byService(nonEmpty),
    )
    .option(
      '--standby-include <path>',
      'also keep this absolute bind mount in the pool; repeatable',
      absolutePaths,
    )
    .addOption(
      new Option(
        '--takeover <mode>',
        'with a standby: auto (at first) stops the project without a quorum, manual waits for `projects takeover`',
      ).choices(['auto', 'manual']),
    )
    .option('--failback', 'bring a copy back to a preferred host when that returns')
    .option('--no-failback', 'take that back')
    .addOption(
      new Option(
        '--canary <percent>',
        'give the new version this share of the requests, until `projects promote`; with --step also a list, such as 10,50',
      )
        .argParser(canaryShares)
        .conflicts('keepOld'),
    )
    .option(
      '--step <duration>',
      'watch each share of --canary this long, then promote; roll back if 5xx or latency are clearly worse',
      duration('10s', '24h'),
    )
    .option(
      '--keep-old',
      'switch all requests at once, and keep the old version running until `projects promote`',
    )
    .option(
      '--healthy-within <duration>',
      `roll back if a new container is not healthy by then (at first ${HEALTHY_WITHIN_MS / 60_000}m)`,
      duration('1s', '24h'),
    )
    .option(
      '--auto-update <window>',
      'from now on roll out newer images at these times, after a snapshot or backup: 03:00-05:00 (UTC), or "sun 03:00-05:00 Europe/Berlin"',
      nonEmpty,
    )
    .option('--no-auto-update', 'take that back')
    .option('--dry-run', 'show the plan, and change nothing')
    .option(...DETACH_OPTION)
    .option(...JSON_OPTION)
    .action(async (path: string | undefined, options: DeployOptions) =>
      (await import('./deploy.ts')).runDeploy(io, path ?? '.', options),
    )
}
