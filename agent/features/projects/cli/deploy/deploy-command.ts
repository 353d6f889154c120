import { type Command, Option } from 'commander'
import { DEPLOY_SETTINGS as SETTINGS } from '../../../../../providers/projects/spec/settings/table.ts'
import { duration, nonEmpty, repeated } from '../../../../cli/argument-values.ts'
import { clientCommand } from '../../../../cli/client-command.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { canaryShares } from '../../canary/options.ts'
import { DETACH_OPTION, EXIT_CODES, JSON_OPTION } from '../about.ts'
import { negationOf, optionOf, parserOf } from '../setting-options.ts'
import { byService, projectName } from '../values.ts'
import type { DeployOptions } from './deploy.ts'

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
    .addOption(optionOf(SETTINGS.domains, repeated))
    .option('--remove-domain <domain>', 'stop routing this host name, or all; repeatable', repeated)
    .addOption(optionOf(SETTINGS.unpublish))
    .addOption(negationOf(SETTINGS.unpublish))
    .addOption(optionOf(SETTINGS.on, byService(parserOf(SETTINGS.on))))
    .addOption(optionOf(SETTINGS.copies, byService(parserOf(SETTINGS.copies))))
    .option('--ungroup', 'forget which services earlier deploys have placed')
    .addOption(optionOf(SETTINGS.cpu))
    .addOption(optionOf(SETTINGS.once))
    .addOption(negationOf(SETTINGS.once))
    .addOption(optionOf(SETTINGS.standby))
    .addOption(negationOf(SETTINGS.standby))
    .option(
      '--standby-on <node>',
      'as --standby, on this host; any lets the cluster choose again; db=n2 for one service; repeatable',
      byService(nonEmpty),
    )
    .addOption(optionOf(SETTINGS.standbyInclude))
    .addOption(optionOf(SETTINGS.takeover))
    .addOption(optionOf(SETTINGS.failback))
    .addOption(negationOf(SETTINGS.failback))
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
    .addOption(optionOf(SETTINGS.healthyWithin))
    .addOption(optionOf(SETTINGS.autoUpdate, nonEmpty))
    .addOption(negationOf(SETTINGS.autoUpdate))
    .option('-y, --yes', 'do not ask if a setting in the file deletes data or snapshots')
    .option('--dry-run', 'show the plan, and change nothing')
    .option('--verbose', 'show the whole plan, every step, and the logs of containers that start slowly')
    .option(...DETACH_OPTION)
    .option(...JSON_OPTION)
    .action(async (path: string | undefined, options: DeployOptions) =>
      (await import('./deploy.ts')).runDeploy(io, path ?? '.', options),
    )
}
