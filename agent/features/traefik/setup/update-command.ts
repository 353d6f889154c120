import type { Command } from 'commander'
import { newCommand } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import { findSetup } from '../../../cli/joining/options.ts'
import { refusal } from '../../../cluster/joining/errors.ts'
import type { FeatureSetup } from '../../../contract/setup.ts'
import { IMAGE } from './static-config.ts'
import type { UpdateOptions } from './steps.ts'

/** `constellation traefik update`: a new release for the managed Traefik of this host. */
export function updateCommand(io: CliIo): Command {
  return newCommand(
    'update',
    'Update the Traefik that --traefik has set up on this host. Another host takes its visitors first, and the former container comes back if the new one does not serve the routes. Run it as root, on one host at a time.',
    [
      'constellation traefik update',
      'constellation traefik update --dry-run',
      `constellation traefik update --image registry.example.com/${IMAGE}`,
    ],
  )
    .option('--image <image>', `image to run (default: ${IMAGE}, or a newer one that you chose before)`)
    .option('--force', 'go on although no other host can take the visitors, and do not wait for resolvers')
    .option('--dry-run', 'check, and print what would change')
    .action(async (options: UpdateOptions) => {
      if (process.getuid?.() !== 0) throw refusal('traefik update needs root', 'run this with sudo')
      const { setUpMember } = await import('../../../cli/setup/member.ts')
      const { planUpdate } = await import('./steps.ts')
      const update: FeatureSetup = {
        flags: [],
        load: async () => ({ plan: (_, host) => planUpdate(options, host) }),
      }
      const wishes = { choices: { traefik: true }, isDryRun: options.dryRun === true } as const
      await setUpMember(wishes, await findSetup({ verbose: true }, io), [update])
    })
}
