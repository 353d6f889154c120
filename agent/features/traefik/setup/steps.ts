import { hash } from 'node:crypto'
import { constants, existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { releaseInTag, releaseOfImage, vulnerabilitiesOf } from '../../../../providers/traefik/releases.ts'
import { isOlder } from '../../../../providers/traefik/syntax/schema-node.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { outputOf } from '../../../../runtime/program.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import { JoinError, refusal } from '../../../cluster/joining/errors.ts'
import { requireUnit } from '../../../cluster/joining/host/unit.ts'
import { optionsOf } from '../../../config/feature-settings.ts'
import { isLoopback } from '../../../config/host-port.ts'
import type { Config } from '../../../config/types.ts'
import type {
  NeededPorts,
  OfferContext,
  SetupChoices,
  SetupHost,
  SetupOffer,
  SetupPlan,
} from '../../../contract/setup.ts'
import { secretFileOf, secretIn } from '../../certificates/secret-file.ts'
import { CERTIFICATES_SETTINGS } from '../../certificates/settings.ts'
import { LB_SETTINGS } from '../../load-balancer/settings.ts'
import { isInBridge } from '../poller.ts'
import { TRAEFIK_SETTINGS, type TraefikConfig } from '../settings.ts'
import { accessLogArguments } from './access-log.ts'
import { hasAliasOption } from './alias-headers.ts'
import { PROXY_RELEASE_MIN, presentProxy } from './behind-proxy.ts'
import {
  FORMER,
  findContainer,
  findImage,
  type Image,
  type ManagedContainer,
  NAME,
  pull,
  readHelp,
  runArguments,
  startContainer,
  untilAnswering,
} from './container.ts'
import {
  type Entrance,
  entranceText,
  entryPortsOf,
  OWN_TRAEFIK,
  offerEntrance,
  planEntrance,
} from './entrance.ts'
import { TraefikFolder } from './folder.ts'
import { checkRelease, isImageName, updatedImage } from './image.ts'
import { chosenProxy, flagsFor, proxyChoicesIn } from './proxy-flags.ts'
import { createContainer, prepareReplacement } from './replacement.ts'
import { requireNoReplacement, rollBack } from './rollback.ts'
import { FOLDER, IMAGE, PING_URL, plainOrigin } from './static-config.ts'
import { TraefikToken } from './token.ts'

/** Proposes a Traefik, behind the proxy that has ports 80 and 443 if there is one. @throws JoinError */
export function offer(_: SetupHost, { given }: OfferContext): Promise<SetupOffer> {
  return offerEntrance(given)
}

/** The ports of a Traefik behind a proxy, which only that proxy must reach. */
export function ports(choices: SetupChoices): readonly NeededPorts[] {
  const proxy = chosenProxy(choices, presentProxy())
  return (proxy?.addresses ?? [])
    .filter((address) => !isLoopback(address))
    .map((from) => ({ ports: Object.values(entryPortsOf(proxy)), purpose: `the proxy at ${from}`, from }))
}

/** Whether the host has the managed container, and from which image. */
export async function present(): Promise<SetupChoices> {
  if (!existsSync(FOLDER)) return {}
  // While Docker does not answer, the folder has to tell.
  const found = await findProven().catch(() => ({ chosenImage: null }))
  if (found === null) return {}
  const proxy = presentProxy()
  // The address of a container means nothing on another host.
  const isGeneral = proxy !== null && !proxy.addresses.some((address) => isInBridge(address))
  return {
    traefik: true,
    ...(found.chosenImage !== null && { 'traefik-image': found.chosenImage }),
    ...(isGeneral && flagsFor(proxy)),
  }
}

/** Runs Traefik in a container, with its two secrets and with the check that moves the address away from it. @throws JoinError */
export async function plan(choices: SetupChoices, host: SetupHost): Promise<SetupPlan | null> {
  const { traefik, 'traefik-image': named } = choices
  if (named !== undefined && (traefik === undefined || !isImageName(String(named))))
    throw new JoinError('JON_USAGE', `--traefik-image needs --traefik, and an image such as ${IMAGE}`)
  const [aboutProxy] = Object.keys(proxyChoicesIn(choices))
  if (traefik === undefined && aboutProxy === undefined) return null
  if (traefik === undefined && !existsSync(FOLDER))
    throw new JoinError('JON_USAGE', `--${aboutProxy} needs --traefik`)
  requireUnit(host.unit, '--traefik', `run it yourself: ${OWN_TRAEFIK}`)
  const choose = (found: ManagedContainer | null): string => String(named ?? found?.chosenImage ?? IMAGE)
  return planContainer(choose, { isForced: true, pullsAgain: false }, choices, host)
}

/** The flags of `constellation traefik update`. */
export interface UpdateOptions {
  readonly image?: string
  readonly force?: boolean
  readonly dryRun?: boolean
}

/** The plan of `constellation traefik update`. @throws JoinError */
export async function planUpdate({ image, force }: UpdateOptions, host: SetupHost): Promise<SetupPlan> {
  if (image !== undefined && !isImageName(image))
    throw new JoinError('JON_USAGE', `--image needs an image such as ${IMAGE}`)
  const choose = (found: ManagedContainer | null): string => {
    if (found !== null) return image ?? updatedImage(found.chosenImage)
    throw refusal(
      `this host has no container ${NAME}. "constellation setup --traefik" starts one. Give a Traefik of your own a newer release yourself, such as ${IMAGE}`,
    )
  }
  return planContainer(choose, { isForced: force === true, pullsAgain: true }, {}, host)
}

interface Manner {
  /** As for `Visitors.of`. */
  readonly isForced: boolean
  /** An image whose tag may have moved is pulled although the engine has it. */
  readonly pullsAgain: boolean
}

async function planContainer(
  choose: (found: ManagedContainer | null) => string,
  manner: Manner,
  choices: SetupChoices,
  host: SetupHost,
): Promise<SetupPlan> {
  const options = optionsOf(host.config, TRAEFIK_SETTINGS)
  if (options === null)
    throw refusal(`providers.traefik is off in ${host.file}: turn it on, or leave --traefik out`)
  const origin = plainOrigin(host.config)
  if (origin === null)
    throw refusal(
      `http.listen speaks only HTTPS. Give TLS a port of its own with tls.listen in ${host.file}; or ${OWN_TRAEFIK}`,
    )
  await requireNoReplacement()
  const found = await findProven()
  const image = choose(found)
  const entrance = await planEntrance(choices)
  await TraefikFolder.read(FOLDER)
  await readSecret(host.config)
  // `init` turns retries on, unless the configuration says otherwise.
  const retries =
    options.retries || (host.isNewCluster && !host.config.origin.found.has('providers.traefik.retries'))
  const routes = { version: options.version, retries }
  const version = releaseInTag(image)
  checkRelease(image, version, routes)
  if (entrance.proxy !== null && version !== null && isOlder(version, PROXY_RELEASE_MIN))
    throw refusal(
      `behind a proxy, Traefik must be ${PROXY_RELEASE_MIN} or later. Take an image such as ${IMAGE}`,
    )
  return {
    settings: optionsOf(host.config, LB_SETTINGS).checks === null ? { 'lb.check': [PING_URL] } : {},
    // An existing cluster may have older Traefiks on other hosts.
    defaults: version === null ? {} : { 'providers.traefik.version': version },
    needsRestart: ({ pending }) => pending.includes('lb.check') || awaitsSecret(host.config),
    finish: (api) => run({ ...manner, ...entrance, image, origin, routes }, host, api),
  }
}

/** The managed container. After a replacement that a power cut has ended, it is the former one. */
async function findProven(): Promise<ManagedContainer | null> {
  return (await findContainer(FORMER)) ?? findContainer()
}

interface Wanted extends Manner, Entrance {
  readonly image: string
  readonly origin: string
  readonly routes: Pick<TraefikConfig, 'version' | 'retries'>
}

async function run(wanted: Wanted, host: SetupHost, api: ApiClient): Promise<void> {
  const { image, origin, isForced, proxy } = wanted
  if ((await findContainer(FORMER)) !== null)
    await host.change(['undo', 'Undid'], 'a replacement of Traefik that was not completed', async () => {
      await rollBack(await TraefikFolder.read(FOLDER), true)
      await untilAnswering()
    })
  const folder = await TraefikFolder.read(FOLDER)
  for (const warning of [...folder.warnings(), ...wanted.warnings]) host.say(`warning: ${warning}.`)
  if (proxy !== null && folder.hasOwnProvider)
    host.say(
      'warning: allow lists of the providers in custom.yml see the address of the proxy. Give each "ipStrategy: { depth: 1 }".',
    )
  const { id, release } = await provideImage(wanted, host)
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
  const help = id === '' ? null : await readHelp(id)
  const access = {
    origin,
    secret,
    certificatesSecret,
    release,
    hasAliasOption: hasAliasOption(help, release),
  }
  const text = folder.render(access, proxy)
  const args = [...accessLogArguments(text), ...runArguments(folder, image === IMAGE ? null : image)]
  const madeFrom = hash('sha256', JSON.stringify([args, text, folder.variables?.text]))
  const container = { args, madeFrom, folder, text }
  const what = `the container ${NAME} (${image}) ${entranceText(proxy)}, with ${folder.file}`
  const former = await findProven()
  if (former === null) await host.change(['start', 'Started'], what, () => createContainer(container))
  else if (former.madeFrom !== madeFrom || former.imageId !== id || folder.written !== text) {
    const circumstances = { former, hasNewImage: former.imageId !== id, isForced }
    await host.change(
      ['replace', 'Replaced'],
      what,
      await prepareReplacement(container, circumstances, host, api),
    )
  } else if (!former.isRunning)
    await host.change(['start', 'Started'], `the container ${NAME}`, startContainer)
  if ((await outputOf('systemctl', 'is-enabled', 'docker.service')) === 'disabled')
    host.say('warning: Traefik comes back after a reboot only with Docker. Run "systemctl enable docker".')
}

/** Pulls the image if need be, and checks the release that it turns out to have. In a dry run its id may be empty. */
async function provideImage({ image, pullsAgain, routes }: Wanted, host: SetupHost): Promise<Image> {
  const isAbsent = (await findImage(image)) === null
  const mayHaveMoved = pullsAgain && !image.includes('@') && releaseOfImage(image, {}) === null
  if (isAbsent || mayHaveMoved)
    await host
      .change(['pull', 'Pulled'], image, () => pull(image))
      .catch((error: unknown) => {
        if (isAbsent) throw error
        host.say(`warning: ${image} cannot be pulled, so the copy on this host is used.`)
      })
  const found = (await findImage(image)) ?? { id: '', release: releaseOfImage(image, {}) }
  checkRelease(image, found.release, routes)
  const flaws = found.release === null ? null : vulnerabilitiesOf(found.release)
  if (flaws !== null) host.say(`warning: Traefik ${found.release} is vulnerable: ${flaws}. Prefer ${IMAGE}.`)
  return found
}

/** Whether the agent has still to make the secret, as it does at its start. One of an earlier release has made none. */
export function awaitsSecret(config: Config): boolean {
  return isAgents(config) && !existsSync(secretFileOf(config))
}

/** The secret with which the Traefik of this host gets the certificates; null while `awaitsSecret`. @throws JoinError */
export async function readSecret(config: Config): Promise<string | null> {
  if (awaitsSecret(config)) return null
  const file = secretFileOf(config)
  // Root reads this for Traefik, which sends it to the agent. So a link in the agent's folder would get it a file of root's.
  const flag = constants.O_RDONLY | (isAgents(config) ? constants.O_NOFOLLOW : 0)
  try {
    return secretIn(await readFile(file, { flag }))
  } catch (error) {
    const remedy = isAgents(config) ? 'Delete it' : 'Mend it, or unset certificates.secret_file'
    throw refusal(`${file} cannot be used: ${messageOf(error)}. ${remedy}, and repeat this command`)
  }
}

function isAgents(config: Config): boolean {
  return optionsOf(config, CERTIFICATES_SETTINGS).secretFile === null
}
