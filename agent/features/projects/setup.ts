import { runProgram } from '../../cli/setup/program.ts'
import { JoinError, refusal } from '../../cluster/joining/errors.ts'
import { requireUnit } from '../../cluster/joining/host/unit.ts'
import { optionsOf } from '../../config/feature-settings.ts'
import type { Config } from '../../config/types.ts'
import type { SetupChoices, SetupHost, SetupPlan } from '../../contract/setup.ts'
import { DOCKER_SETTINGS } from '../docker/settings.ts'

const SETTING = 'providers.docker.projects'
/** Where systemd looks for programs. */
const UNIT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

export async function present(config: Config): Promise<SetupChoices> {
  return runsProjects(config) ? { projects: true } : {}
}

/** Lets this host run projects. The steps of Docker take the flag for `--docker` too, and check the engine. @throws JoinError */
export async function plan(choices: SetupChoices, host: SetupHost): Promise<SetupPlan | null> {
  if (choices.projects === undefined) return null
  const unit = requireUnit(host.unit, '--projects', `set ${SETTING} to true in ${host.file}`)
  await checkCompose((await unit.property('User')) || 'root')
  const isOn = runsProjects(host.config)
  return {
    settings: isOn ? {} : { [SETTING]: true },
    prepare: async () => {
      if (!isOn)
        host.say('Whoever may run "constellation deploy" in this cluster has the power of root here.')
    },
    needsRestart: ({ pending }) => pending.includes(SETTING),
  }
}

function runsProjects(config: Config): boolean {
  return optionsOf(config, DOCKER_SETTINGS)?.projects === true
}

/** Runs Compose as the agent will: a plugin in the caller's home folder, or a program on the caller's PATH, is of no use to it. */
async function checkCompose(user: string): Promise<void> {
  const clean = ['env', '-i', `PATH=${UNIT_PATH}`, 'HOME=/nonexistent'] as const
  const asAgent = process.getuid?.() === 0 ? (['runuser', '-u', user, '--', ...clean] as const) : clean
  let found = 'finds no Compose'
  for (const compose of [['docker', 'compose'], ['docker-compose']]) {
    try {
      const { out } = await runProgram([...asAgent, ...compose, 'version', '--short'], (reason) => reason)
      // Some builds call themselves `dev`.
      const [old] = /^v?[01]\.[.\d]+/.exec(out) ?? []
      if (old === undefined) return
      found = `finds only Compose ${old}`
    } catch (error) {
      if (!(error instanceof JoinError)) throw error
    }
  }
  throw refusal(
    `projects need Docker Compose 2 or newer, and the user ${user} ${found}. Install it for all users (Docker's package is docker-compose-plugin), or leave --projects out`,
  )
}
