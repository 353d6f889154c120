import { existsSync } from 'node:fs'
import { refusal } from '../../cluster/joining/errors.ts'
import { USUAL_FILE } from '../../cluster/joining/host/installation.ts'
import { untilMember } from '../../cluster/joining/host/own-agent.ts'
import { inspect } from '../../cluster/joining/host/own-data.ts'
import type { Setup } from '../../cluster/joining/host/setup.ts'
import type { FeatureSetup } from '../../contract/setup.ts'
import { HostSetup, type SetupWishes } from './host-setup.ts'
import { presentChoices } from './present.ts'

/** Runs the steps of the features on a host that belongs to a cluster. False if none had anything to do. @throws JoinError, CliError */
export async function setUpMember(
  wishes: SetupWishes,
  setup: Setup,
  features: readonly FeatureSetup[],
): Promise<boolean> {
  const { installation, unit, say } = setup
  if (unit === null)
    throw refusal(
      `setup needs the systemd unit of the package, which runs ${USUAL_FILE}. Without it, edit the configuration by hand; "constellation traefik config" prints the files for a Traefik`,
    )
  if (process.getuid?.() !== 0) throw refusal('setup needs root', 'run this with sudo')
  const isRunning = (await unit.property('ActiveState')) === 'active'
  if (
    !isRunning &&
    (!existsSync(installation.keyFile) || (await inspect(installation.config.dataDir)).cluster === null)
  )
    throw refusal(
      'this host belongs to no cluster yet',
      'give these flags to "constellation init" or "constellation join"',
    )
  const isBare = Object.keys(wishes.choices).length === 0
  const choices = isBare ? await presentChoices(setup, features) : wishes.choices
  const steps = new HostSetup({ ...wishes, choices }, setup, features)
  await steps.check(false)
  await steps.prepare()
  if (!isRunning) {
    await steps.change(['start', 'Started'], 'the agent', async () => {
      await unit.run('start')
      await untilMember(installation.reread())
    })
    if (wishes.isDryRun) {
      say('The other steps cannot be told without the agent.')
      return true
    }
  }
  await steps.finish()
  if (!steps.hasChanged)
    say(`Nothing to change.${isBare ? ' "constellation setup --help" lists what can be added.' : ''}`)
  return steps.hasChanged
}
