import { BRIDGE_RANGE } from '../../../providers/reach/addresses.ts'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import { readOrEmpty } from '../../../runtime/read.ts'
import type { ApiClient } from '../../cli/api-client.ts'
import { runProgram } from '../../cli/setup/program.ts'
import { refusal } from '../../cluster/joining/errors.ts'
import { requireUnit, type Unit } from '../../cluster/joining/host/unit.ts'
import { facesInternet } from '../../cluster/own-address/internet.ts'
import { optionsOf } from '../../config/feature-settings.ts'
import type { OfferContext, SetupChoices, SetupHost, SetupOffer, SetupPlan } from '../../contract/setup.ts'
import {
  isLocalRange,
  isLoopbackRange,
  type KernelRoute,
  rivalRoute,
  routeWords,
} from './bridge/local-route.ts'
import type { BridgeSurvey } from './bridge/survey.ts'
import { REACH_SETTINGS } from './settings.ts'

const DROP_IN_FILE = '/etc/systemd/system/constellation.service.d/local-route.conf'
const RANGE = 'providers.reach.range'

/** Proposes tunnels only for a new cluster on a server with a public address. */
export async function offer(
  { isNewCluster, config }: SetupHost,
  { addresses }: OfferContext,
): Promise<SetupOffer | null> {
  if (!isNewCluster || !facesInternet(addresses) || config.origin.found.has('providers.reach.tunnels_only'))
    return null
  return {
    flag: 'tunnels-only',
    needs: 'traefik',
    effect: 'this host is public, so routes to other hosts use only encrypted tunnels or HTTPS',
  }
}

/** Gives a new cluster with `--traefik` tunnels, and this host the route that the range needs. @throws JoinError */
export async function plan(choices: SetupChoices, host: SetupHost): Promise<SetupPlan | null> {
  // A Traefik that the proposal has left out for now will need tunnels to the application that gives up port 80 for it.
  const hasTunnels = choices.traefik !== undefined || (host.isProposed && choices.projects !== undefined)
  const defaults = hasTunnels ? { 'providers.reach.tunnels': true } : {}
  const present = optionsOf(host.config, REACH_SETTINGS).range
  const moves = isLoopbackRange(present)
  if (moves && choices.bridge === undefined) return hasTunnels ? { defaults } : null
  const range = moves ? BRIDGE_RANGE : present
  const byHand = `run "ip ${routeWords('replace', range).join(' ')}" at each boot`
  if (choices.bridge !== undefined)
    requireUnit(host.unit, '--bridge', `${byHand}, and set ${RANGE} to ${range}`)
  const { unit } = host
  if (unit === null) return { prepare: async () => host.say(`For ${RANGE}, ${byHand}.`) }
  const former = /\blocal (\S+)/.exec(/^ExecStartPre=.*/m.exec(readOrEmpty(DROP_IN_FILE))?.[0] ?? '')?.[1]
  const routes: KernelRoute[] = JSON.parse(await ip('-4', '-json', 'route', 'show', 'table', 'all'))
  const rival = rivalRoute(range, routes, [range, former ?? range])
  if (rival !== undefined)
    throw refusal(
      `this host routes ${rival.dst}${rival.dev ? ` to ${rival.dev}` : ''}, which a local route for ${range} would cut off. Set ${RANGE} to a private range that no host uses, then repeat this command`,
    )
  const prepare = () => install({ range, former }, unit, host)
  if (!moves) return { defaults, prepare }
  return { defaults: { ...defaults, [RANGE]: range }, prepare, finish: (api) => moveRange(api, host) }
}

/** `former`: the range that the drop-in has now. */
async function install(
  { range, former }: { readonly range: string; readonly former: string | undefined },
  unit: Unit,
  host: SetupHost,
): Promise<void> {
  const words = routeWords('replace', range)
  if (former !== range) {
    const text = `# Written by \`constellation setup\`: containers in bridge networks reach ${RANGE} by this route.
[Service]
# With "+", only this command runs as root. With "-", the agent starts even if it fails, and reports the missing route.
ExecStartPre=-+ip ${words.join(' ')}
`
    await host.change(['write', 'Wrote'], `${DROP_IN_FILE}, which routes ${range} at each boot`, async () => {
      // A reboot may have taken it already.
      if (former !== undefined) await ip(...routeWords('delete', former)).catch(() => {})
      await replaceFile(DROP_IN_FILE, text, { ownership: { uid: 0, gid: 0, mode: 0o644 }, makeFolder: true })
      await unit.reread()
    })
  }
  if (!(await isLocalRange(range)))
    await host.change(['add', 'Added'], `a local route for ${range}`, () => ip(...words))
}

/** A host without the route could open no tunnel, so the last one to get it moves the range for all. */
async function moveRange(api: ApiClient, host: SetupHost): Promise<void> {
  const { range, missing } = (await api.expectJson('/api/v1/bridge')) as BridgeSurvey
  if (!isLoopbackRange(range)) return
  host.say(
    `A new ${RANGE} moves the members of tunnelled Redis and MongoDB sets. If you have one, see "Moving a set" in the reference of roles.`,
  )
  // In a dry run this host has no route yet.
  const others = missing.filter((name) => name !== host.config.node.name)
  if (others.length > 0)
    return host.say(
      `Run "sudo constellation setup --bridge" on ${others.join(', ')} too. The last host sets ${RANGE} for all.`,
    )
  await host.change(['set', 'Set'], `${RANGE} to ${BRIDGE_RANGE} for all hosts`, () =>
    api.expect('/api/v1/settings', { method: 'PUT', json: { [RANGE]: BRIDGE_RANGE } }),
  )
}

async function ip(...words: readonly string[]): Promise<string> {
  const explain = (reason: string): string =>
    `"ip ${words.join(' ')}" failed (${reason}). It needs root and the package iproute2; then repeat this command`
  return (await runProgram(['ip', ...words], explain)).out
}
