import { PROJECT_TIMING } from '../../../providers/guard/timing.ts'
import { type CheckedRelease, debianVersion } from '../../../providers/upgrade/exchange.ts'
import { distinct } from '../../../runtime/json.ts'
import { listed } from '../../../runtime/words.ts'
import type { ProjectStanding } from '../../contract/views.ts'
import { releaseSteps } from './release-steps.ts'
import type { UpgradeRun, UpgradeStep } from './run.ts'
import type { KnownHost, Survey } from './troubles.ts'
import type { CheckAnswer } from './wire.ts'

const RESTART_EFFECTS = [
  'Containers keep running. For some seconds, a host whose agent restarts answers no API or DNS request, and its services may be missing from the routes.',
  'What that agent carries is down meanwhile: routes through tunnels (unpublished ports, confirmed writes), forwarded ports, and addresses of projects.',
]
const ADDRESS_EFFECT =
  'A host gives its floating address up for the restart, which breaks the requests that are open there.'

/** What an upgrade would do. */
export interface UpgradePlan {
  /** Starts it. */
  readonly id: string
  /** Null if no host has accepted the release. */
  readonly version: string | null
  /** The hosts that take part, in the order of their turns. */
  readonly hosts: readonly { readonly node: string; readonly running: string; readonly leads: boolean }[]
  readonly steps: readonly UpgradeStep[]
  readonly leftOut: readonly HostReason[]
  /** The hosts that keep it from starting, unless they are skipped. */
  readonly refusals: readonly HostReason[]
  /** What else keeps it from starting. */
  readonly obstacles: readonly string[]
  /** What it interrupts or puts at risk. */
  readonly effects: readonly string[]
  /** What is wrong already, and does not stop it. */
  readonly tolerated: readonly string[]
  /** What the manual of the release says to do, as lines. */
  readonly releaseSteps: readonly string[]
  /** Set if it goes on with an upgrade that has stopped, or takes its place. */
  readonly stopped?: {
    readonly version: string
    readonly reasons: readonly string[]
    readonly isResumed: boolean
  }
}

export interface HostReason {
  readonly node: string
  readonly why: string
}

/** What a plan is made of. */
export interface PlanFacts {
  readonly survey: Survey
  readonly answers: ReadonlyMap<KnownHost, CheckAnswer>
  readonly leader: string | null
  /** The ids of the hosts that are cordoned or drained. */
  readonly cordoned: readonly string[]
  readonly projects: readonly ProjectStanding[]
  /** The upgrade that has stopped, if there is one. */
  readonly stopped?: Pick<UpgradeRun, 'version' | 'steps'> | null
}

interface Participant extends KnownHost {
  readonly release: CheckedRelease
  readonly running: string
}

type Outline = Omit<UpgradePlan, 'id' | 'tolerated' | 'stopped'>

/** Orders the hosts, and says what their restarts do. */
export function outlineOf(facts: PlanFacts): Outline {
  const { answers, leader, projects, stopped } = facts
  const interrupted = stopped?.steps.find(({ state }) => state === 'begun')?.node
  // A release that does not start then harms the host that it has harmed before, or else the one that has the least to lose.
  const rank = ({ id, name }: KnownHost): number => {
    if (id === leader) return 2
    return name === interrupted ? -1 : Number(projects.some(({ armed }) => armed?.holder === name))
  }
  const participants = [...answers]
    .flatMap(([host, answer]): Participant[] =>
      answer.state === 'checked'
        ? [{ ...host, release: answer.release, running: debianVersion(host.meta.version ?? '') }]
        : [],
    )
    .sort((a, b) => rank(a) - rank(b))
  const reasons = (state: 'left-out' | 'refused'): readonly HostReason[] =>
    [...answers].flatMap(([{ name }, answer]) =>
      answer.state === state ? { node: name, why: answer.why } : [],
    )
  const versions = distinct(participants.map(({ release }) => release.version))
  const restarting = participants.filter(
    ({ release, running }) => !release.isInstalled || running !== release.version,
  )
  const traefiks = participants
    .filter(({ release }) => release.traefik === 'running')
    .map(
      (host): UpgradeStep => ({
        node: host.name,
        action: 'traefik',
        state: 'waiting',
        isForced: !hasHeir(host, facts),
      }),
    )
  const found = participants.map(({ name, release }) => `${name} ${release.version}`)
  return {
    version: versions[0] ?? null,
    hosts: participants.map(({ id, name, running }) => ({ node: name, running, leads: id === leader })),
    steps: [
      ...restarting.map(({ name }): UpgradeStep => ({ node: name, action: 'install', state: 'waiting' })),
      ...traefiks,
    ],
    leftOut: reasons('left-out'),
    refusals: reasons('refused'),
    obstacles: versions.length > 1 ? [`the hosts have found different releases: ${listed(found)}`] : [],
    effects: [
      ...restartEffects(restarting, facts),
      ...traefikEffects(traefiks),
      ...stoppedTraefiks(participants),
      ...restarting
        .filter(({ name, release }) => name === interrupted && release.version === stopped?.version)
        .map(secondTryLine),
    ],
    releaseSteps: releaseSteps(
      restarting[0]?.release.steps ?? '',
      restarting.map(({ running }) => running),
    ),
  }
}

function restartEffects(
  restarting: readonly KnownHost[],
  { survey, projects }: PlanFacts,
): readonly string[] {
  if (restarting.length === 0) return []
  const general = [...RESTART_EFFECTS, ...(restarting.some(takesAddress) ? [ADDRESS_EFFECT] : [])]
  if (survey.hosts.length === 1) return general
  const { voters } = survey
  const isWell = (id: string): boolean => survey.hosts.some((each) => each.id === id && each.isAlive)
  const left = (without: string): number =>
    voters.filter(({ id, healthy }) => healthy && isWell(id) && id !== without).length
  const needed = restarting.filter(
    ({ id }) => voters.some((each) => each.id === id) && left(id) <= voters.length / 2,
  )
  const names = listed(needed.map(({ name }) => name))
  const quorum = [
    `The quorum is lost while the agent of ${needed.length > 1 ? `each of ${names}` : names} restarts: nothing can be written to the cluster, and nothing moves.`,
    `What runs under a lease stops if that lasts for ${PROJECT_TIMING.stopMs / 1000} s. If that agent does not start, the quorum stays lost until you mend it.`,
  ]
  const takeovers = projects.flatMap(({ name, armed }) => {
    const holder = restarting.find((each) => each.name === armed?.holder)
    if (holder === undefined || needed.includes(holder)) return []
    return `"${name}" stays on ${holder.name}, unless that agent is away for ${PROJECT_TIMING.absenceMs / 1000} s. Then ${armed?.standby} takes it over.`
  })
  return [
    ...general,
    ...(needed.length > 0 ? quorum : []),
    ...takeovers,
    ...writeEffects(restarting, projects),
  ]
}

function writeEffects(
  restarting: readonly KnownHost[],
  projects: readonly ProjectStanding[],
): readonly string[] {
  const restarts = (node: string): boolean => restarting.some(({ name }) => name === node)
  return projects.flatMap(({ name, confirms }) => {
    if (confirms === undefined) return []
    const { holder, standby } = confirms
    return [
      restarts(holder) &&
        `"${name}" answers no request while the agent of ${holder} restarts, and its writes then wait until ${holder} copies them again.`,
      restarts(standby) &&
        `While the agent of ${standby} restarts, "${name}" acknowledges writes that only ${holder} has.`,
    ].filter((line) => line !== false)
  })
}

function secondTryLine({ name, release }: Participant): string {
  return `The upgrade stopped in the turn of ${name}, which does not run ${release.version}. If that release has failed there, give it up with \`sudo constellation upgrade --abort\`.`
}

function traefikEffects(steps: readonly UpgradeStep[]): readonly string[] {
  if (steps.length === 0) return []
  const alone = listed(steps.flatMap(({ node, isForced }) => (isForced ? node : [])))
  return [
    alone === ''
      ? "If Traefik changes, visitors who use a host's own address get no answer for about 10 s."
      : `If Traefik changes, the visitors of ${alone} get no answer for about 10 s, because no other host can take them.`,
  ]
}

function stoppedTraefiks(participants: readonly Participant[]): readonly string[] {
  const names = participants.flatMap(({ name, release }) => (release.traefik === 'stopped' ? name : []))
  if (names.length === 0) return []
  return [
    `The Traefik of ${listed(names)} does not run, and stays as it is. \`sudo constellation traefik update\` there updates and starts it.`,
  ]
}

/** Whether another host could take the visitors of this one, by the rule of `traefik update`, which otherwise needs `--force`. */
function hasHeir(host: KnownHost, { survey, cordoned }: PlanFacts): boolean {
  const fit = takesAddress(host) ? ['floating'] : ['floating', 'up']
  return survey.hosts.some(
    (each) =>
      each.id !== host.id && each.isAlive && !cordoned.includes(each.id) && fit.includes(each.meta.lb ?? ''),
  )
}

function takesAddress({ meta }: KnownHost): boolean {
  return meta.lb?.startsWith('floating') === true
}
