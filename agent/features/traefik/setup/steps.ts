import { hash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { outputOf } from '../../../../runtime/program.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import { JoinError, refusal } from '../../../cluster/joining/errors.ts'
import { USUAL_FILE } from '../../../cluster/joining/host/installation.ts'
import { requireUnit } from '../../../cluster/joining/host/unit.ts'
import { optionsOf } from '../../../config/feature-settings.ts'
import type { SetupChoices, SetupHost, SetupPlan } from '../../../contract/setup.ts'
import { LB_SETTINGS } from '../../load-balancer/settings.ts'
import { TRAEFIK_SETTINGS } from '../settings.ts'
import { awaitsSecret, readSecret } from './certificates-secret.ts'
import {
  findContainer,
  hasImage,
  NAME,
  publishers,
  pull,
  replaceContainer,
  runArguments,
  startContainer,
} from './container.ts'
import { TraefikFolder } from './folder.ts'
import { IMAGE, PING_PORT, PING_URL, plainOrigin } from './static-config.ts'
import { TraefikToken } from './token.ts'

const FOLDER = join(dirname(USUAL_FILE), 'traefik')
const OWN_TRAEFIK = '"constellation traefik config" prints the files for a Traefik of your own'

/** Offers a Traefik where one could run. A domain also serves a Traefik of the user. */
export async function questions(host: SetupHost): Promise<Readonly<Record<string, string>>> {
  const canRun = await plan({ traefik: true }, host).then(
    () => true,
    () => false,
  )
  const lacksDomain = optionsOf(host.config, TRAEFIK_SETTINGS)?.domain === null
  return {
    ...(canRun && { traefik: 'Ports 80 and 443 are free. Run Traefik on them, in a container?' }),
    ...(lacksDomain && { domain: 'Under which domain shall services be routed, as SERVICE.DOMAIN?' }),
  }
}

/** Whether the host has the managed container, and from which image. */
export async function present(): Promise<SetupChoices> {
  if (!existsSync(FOLDER)) return {}
  // While Docker does not answer, the folder has to tell.
  const found = await findContainer().catch(() => ({ chosenImage: null }))
  if (found === null) return {}
  return { traefik: true, ...(found.chosenImage !== null && { 'traefik-image': found.chosenImage }) }
}

/** Runs Traefik in a container, with its two secrets and with the check that moves the address away from it. @throws JoinError */
export async function plan(choices: SetupChoices, host: SetupHost): Promise<SetupPlan | null> {
  const { traefik, 'traefik-image': named } = choices
  if (named !== undefined && (traefik === undefined || !/^\w[\w.:/@-]*$/.test(String(named))))
    throw new JoinError('JON_USAGE', `--traefik-image needs --traefik, and an image such as ${IMAGE}`)
  if (traefik === undefined) return null
  requireUnit(host.unit, '--traefik', `run it yourself: ${OWN_TRAEFIK}`)
  const options = optionsOf(host.config, TRAEFIK_SETTINGS)
  if (options === null)
    throw refusal(`providers.traefik is off in ${host.file}: turn it on, or leave --traefik out`)
  const origin = plainOrigin(host.config)
  if (origin === null)
    throw refusal(
      `http.listen speaks only HTTPS. Give TLS a port of its own with tls.listen in ${host.file}; or ${OWN_TRAEFIK}`,
    )
  const found = await findContainer()
  if (!found?.isRunning) await checkPorts()
  const folder = await TraefikFolder.read(FOLDER)
  await readSecret(host.config)
  const image = named === undefined ? (found?.chosenImage ?? IMAGE) : String(named)
  const version = /:v?(3\.\d+(?:\.\d+)?)(?:@|$)/.exec(image)?.[1]
  // A tag without a patch number stands for the newest patch.
  if (version !== undefined && `${version}.999`.localeCompare(options.version, 'en', { numeric: true }) < 0)
    throw refusal(
      `the routes are written for Traefik ${options.version}, and ${image} may refuse them. First run "constellation settings set providers.traefik.version ${version}"`,
    )
  return {
    settings: optionsOf(host.config, LB_SETTINGS).checks === null ? { 'lb.check': [PING_URL] } : {},
    // An existing cluster may have older Traefiks on other hosts.
    defaults: version === undefined ? {} : { 'providers.traefik.version': version },
    needsRestart: ({ pending }) => pending.includes('lb.check') || awaitsSecret(host.config),
    finish: (api) => run({ folder, image, origin }, host, api),
  }
}

interface Wanted {
  readonly folder: TraefikFolder
  readonly image: string
  readonly origin: string
}

async function run({ folder, image, origin }: Wanted, host: SetupHost, api: ApiClient): Promise<void> {
  for (const warning of folder.warnings()) host.say(`warning: ${warning}.`)
  if (!(await hasImage(image))) await host.change(['pull', 'Pulled'], image, () => pull(image))
  const token = new TraefikToken(host.config.node.name, api)
  let secret = folder.secret ?? ''
  if (!(await token.has(secret))) {
    secret = ''
    await host.change(['make', 'Made'], 'a token with which Traefik may read the routes', async () => {
      secret = await token.renew()
    })
  }
  // Only a dry run finds none, because it has not restarted the agent.
  const certificatesSecret = (await readSecret(host.config)) ?? ''
  const text = folder.render({ origin, secret, certificatesSecret })
  const args = runArguments(folder, image === IMAGE ? null : image)
  const madeFrom = hash('sha256', JSON.stringify([args, text, folder.variables?.text]))
  const found = await findContainer()
  if (found?.madeFrom !== madeFrom || folder.written !== text) {
    const write = (): Promise<void> => folder.write(text)
    const undo = (): Promise<void> => folder.write(folder.written ?? text)
    await host.change(
      found === null ? ['start', 'Started'] : ['replace', 'Replaced'],
      `the container ${NAME} (${image}) on ports 80 and 443, with ${folder.file}`,
      () => replaceContainer({ args, madeFrom, write, undo }),
    )
  } else if (!found.isRunning)
    await host.change(['start', 'Started'], `the container ${NAME}`, startContainer)
  if ((await outputOf('systemctl', 'is-enabled', 'docker.service')) === 'disabled')
    host.say('warning: Traefik comes back after a reboot only with Docker. Run "systemctl enable docker".')
}

async function checkPorts(): Promise<void> {
  for (const listen of [{ port: 80 }, { port: 443 }, { port: PING_PORT, host: '127.0.0.1' }]) {
    const server = createServer()
    const failure = await once(server.listen(listen), 'listening').then(
      () => null,
      (error: NodeJS.ErrnoException) => error,
    )
    await new Promise((resolve) => server.close(resolve))
    if (failure?.code !== 'EADDRINUSE') continue
    const { port } = listen
    const containers = await publishers(port)
    const program = /"(.+?)",pid=/.exec(await outputOf('ss', '-Hltnp', `sport = :${port}`))?.[1]
    const holder = containers === '' ? (program ?? 'another program') : `the container ${containers}`
    throw refusal(`port ${port} is taken by ${holder}. Stop that, or leave --traefik out: ${OWN_TRAEFIK}`)
  }
}
