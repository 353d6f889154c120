import { MANAGED_CONTAINER } from '../../../../providers/docker/engine/traefik-container.ts'
import type { DockerReport } from '../../../../providers/docker/report.ts'
import type { Poll } from '../../../../providers/traefik/polls/polls.ts'
import { flawText, hasFlaw, RETRY_FLAW, vulnerabilitiesOf } from '../../../../providers/traefik/releases.ts'
import type { ConfigProblem } from '../../../config/errors.ts'
import { explained, type Finding } from '../../../findings/finding.ts'
import { addsRetries } from '../options.ts'
import type { TraefikConfig } from '../settings.ts'
import { IMAGE } from '../setup/static-config.ts'
import { finding } from './codes.ts'

/** What `--traefik` of Constellation 0.2.0 installed. Its polls do not name their release. */
const RELEASE_OF_0_2_0 = '3.7.1'
const OWN_REMEDY = `Give that Traefik a newer release, such as the image ${IMAGE}, on one host at a time.`

/** A Traefik on this host whose release is known. */
export interface RunningTraefik {
  readonly release: string
  /** Null if only its polls show it. */
  readonly container: string | null
  /** `--traefik` has set it up. */
  readonly isManaged: boolean
  /** The release is the default of the program that set it up, and the operator may have chosen another. */
  readonly isPresumed?: true
}

/** What the agent sees of the Traefik on its host. */
export interface Evidence {
  /** Null where the agent does not read containers. */
  readonly containers: DockerReport['containers'] | null
  /** The user agents of the Traefiks on this host that have polled lately, the latest first. */
  readonly userAgents: readonly Poll['userAgent'][]
  /** The folder of the managed Traefik exists. */
  readonly hasFolder: boolean
}

/** The Traefiks of this host that take their routes from this agent, as far as containers or polls tell their release. */
export function runningReleases({ containers, userAgents, hasFolder }: Evidence): readonly RunningTraefik[] {
  const [userAgent] = userAgents
  const inContainers = (containers ?? []).flatMap(({ name, state, traefik }) =>
    state === 'running' && traefik?.release && (traefik.pollsOwnHost || userAgent !== undefined)
      ? { release: traefik.release, container: name, isManaged: name.startsWith(MANAGED_CONTAINER) }
      : [],
  )
  if (inContainers.length > 0 || userAgent === undefined) return inContainers
  const release = /^Traefik\/(3\.\d+\.\d+)$/.exec(userAgent)?.[1]
  if (release !== undefined) return [{ release, container: null, isManaged: hasFolder }]
  return containers === null && hasFolder && userAgent.startsWith('Go-http-client/')
    ? [{ release: RELEASE_OF_0_2_0, container: null, isManaged: true, isPresumed: true }]
    : []
}

/** One finding for each Traefik of `node` whose release is in the table. It is a failure if our retries can crash it. */
export function releaseFindings(
  node: string,
  running: readonly RunningTraefik[],
  settings: TraefikConfig,
): readonly Finding[] {
  return running.flatMap(({ release, container, isManaged, isPresumed }) => {
    const crashes = addsRetries(settings) && hasFlaw(release, RETRY_FLAW)
    const flaws = [crashes ? flawText(RETRY_FLAW) : null, vulnerabilitiesOf(release)].filter(Boolean)
    if (flaws.length === 0) return []
    const isNamed = container !== null && !isManaged
    const who = isNamed ? `Traefik "${container}" on ${node}` : `Traefik on ${node}`
    return finding('traefik-vulnerable', {
      node,
      ...(isNamed && { subject: container }),
      ...(crashes && { severity: 'fail' }),
      ...(!isManaged && { remedy: OWN_REMEDY }),
      ...explained(`${who} is ${isPresumed ? 'probably ' : ''}the vulnerable ${release}`, flaws.join('; ')),
    })
  })
}

/** Says that the document lacks the retries that the settings ask for. */
export function withheldRetriesFindings(node: string, settings: TraefikConfig): readonly Finding[] {
  if (settings.retries === addsRetries(settings)) return []
  const summary = `${node} adds no retries, because providers.traefik.version is ${settings.version}`
  return [finding('traefik-retries-withheld', { node, ...explained(summary, flawText(RETRY_FLAW)) })]
}

/** Why these settings must not come into force on a host with these Traefiks. */
export function retryObjections(
  settings: TraefikConfig | null,
  running: readonly RunningTraefik[],
): readonly ConfigProblem[] {
  if (!settings?.retries) return []
  const problem = (what: string): readonly ConfigProblem[] => [
    { where: null, key: 'providers.traefik.retries', what, allowed: null },
  ]
  const flaw = flawText(RETRY_FLAW)
  if (!addsRetries(settings))
    return problem(
      `providers.traefik.version is ${settings.version}: ${flaw}. Turn retries off, or update Traefik and name its new release`,
    )
  const prone = running.find(({ release }) => hasFlaw(release, RETRY_FLAW))
  return prone ? problem(`its Traefik is ${prone.release}: ${flaw}. Update that Traefik first`) : []
}
