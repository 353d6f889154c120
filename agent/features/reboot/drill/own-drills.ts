import { PROJECT_LEASES } from '../../../../providers/guard/lease-names.ts'
import { DEFAULT_ENTRY_PORTS } from '../../../../providers/traefik/local-request.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import { inTurns } from '../../../../runtime/steps.ts'
import { within } from '../../../../runtime/wait.ts'
import { optionsOf } from '../../../config/feature-settings.ts'
import type { Host } from '../../../contract/host.ts'
import { TRAEFIK_SETTINGS } from '../../traefik/settings.ts'
import type { RebootConditions } from '../conditions.ts'
import type { DrillPlan, DrillState } from './answers.ts'
import { Drill } from './drill.ts'
import { DrilledHost } from './drilled-host.ts'
import { DrillKeys } from './keys.ts'
import { portIntervalMsOf, portTargetsOf } from './ports.ts'
import { intervalMsOf, Probes } from './probes.ts'
import { type Target, targetsOf } from './targets.ts'
import { DURATION_S, POLL_MS } from './timing.ts'
import { entryOf } from './visit.ts'

/** Each route gets at least so many requests while the host is out. */
const ROUNDS_MIN = 4

/** What the agent that runs a drill answers to each kind of question. */
export interface DrillAnswers {
  readonly canProbe: boolean
  readonly plan: DrillPlan
  readonly begin: DrillState | Pick<DrillPlan, 'obstacles'>
  /** Null if it knows no such drill. */
  readonly poll: DrillState | null
  readonly end: DrillState | null
}

/** Plans and runs the drills of other hosts, for the agent that a command has asked. It remembers only the latest. */
export class OwnDrills {
  readonly #host: Host
  readonly #conditions: RebootConditions
  #latest: { readonly drill: Drill; readonly ended: Promise<void> } | null = null

  constructor(host: Host, conditions: RebootConditions) {
    this.#host = host
    this.#conditions = conditions
  }

  /** @throws Error for a malformed question, ConsensusError */
  async answer(question: unknown): Promise<DrillAnswers[keyof DrillAnswers]> {
    const { kind, id, seconds } = fieldsOf(question)
    if (kind === 'poll' || kind === 'end') {
      const drill = this.#latest?.drill
      if (drill === undefined || drill.id !== id) return null
      if (kind === 'end') drill.interrupt('it was cancelled')
      return drill.poll()
    }
    const member = this.#host.membership.get(String(id))
    if (member === undefined) throw new Error('the host is not known here')
    if (kind === 'canProbe') return (await entryOf(this.#host, member.name)) !== null
    if (typeof seconds !== 'number' || seconds < DURATION_S.min || seconds > DURATION_S.max)
      throw new Error('the duration is out of bounds')
    const drilled = new DrilledHost(member, this.#host, this.#conditions)
    const { plan, probes } = await this.#plan(drilled, seconds)
    return kind === 'begin' && plan.obstacles.length === 0 ? this.#begin(drilled, probes, seconds) : plan
  }

  /** Puts the drilled host back before this agent stops, and lets the command fetch the report. */
  async stop(): Promise<void> {
    if (this.#latest === null) return
    const { drill, ended } = this.#latest
    drill.interrupt(`the agent of ${this.#host.node} stops`)
    await ended
    await within(this.#host.clock, 2 * POLL_MS, drill.fetched, () => {})
  }

  async #plan(drilled: DrilledHost, seconds: number): Promise<{ plan: DrillPlan; probes: Probes }> {
    const host = this.#host
    const node = drilled.member.name
    const entry = await entryOf(host, node)
    const routes = await this.#targets(node, entry?.address ?? '127.0.0.1')
    const targets = [...routes, ...portTargetsOf(host.views.portsOfProjects?.() ?? [])]
    const secondsMin = Math.ceil((ROUNDS_MIN * intervalMsOf(targets)) / 1000)
    const obstacles = [...(await drilled.obstacles({ holdsLock: false }))]
    if (entry === null && routes.length > 0)
      obstacles.push(
        'no other host reaches the floating address or, without one, has a Traefik to probe the routes',
      )
    if (seconds < secondsMin) obstacles.push(`so many routes need at least --for ${secondsMin}s`)
    const moving = drilled.projects().flatMap(({ name, canMove }) => (canMove ? name : []))
    const plan = {
      node,
      from: host.node,
      address: entry?.address ?? null,
      ...(entry?.entrances && { entrances: entry.entrances() }),
      obstacles,
      leases: host.leases
        .list()
        .flatMap(({ name, holder }) => (holder === node && !name.startsWith(PROJECT_LEASES) ? name : [])),
      moving,
      dependents: drilled
        .dependents()
        .filter(({ kind, name }) => kind !== 'project' || !moving.includes(name)),
      routes: targets.map(({ name, whyNotProbed, port }) => ({
        name,
        whyNotProbed,
        ...(port && { protocol: port.protocol }),
      })),
    }
    return {
      plan,
      probes: new Probes(
        targets,
        entry ?? { address: null, ports: DEFAULT_ENTRY_PORTS },
        portIntervalMsOf(seconds),
      ),
    }
  }

  async #targets(node: string, anyHost: string): Promise<readonly Target[]> {
    const document = await this.#host.views.traefik?.latest()
    if (document === undefined) return []
    const targets = await inTurns(targetsOf(document, node, anyHost))
    // The route of the web UI is added to each poll, and is not in the document.
    const uiHost = optionsOf(this.#host.config(), TRAEFIK_SETTINGS)?.uiHost
    return uiHost
      ? [...targets, { name: `https://${uiHost}/`, whyNotProbed: null, services: [], projects: [] }]
      : targets
  }

  async #begin(drilled: DrilledHost, probes: Probes, seconds: number): Promise<DrillAnswers['begin']> {
    const host = this.#host
    const { id, name } = drilled.member
    const keys = new DrillKeys(
      id,
      { node: name, from: host.node, since: new Date().toISOString(), seconds },
      host.client,
    )
    if (!(await keys.lock())) return { obstacles: ['a reboot or another drill has just begun'] }
    const drill = new Drill(seconds * 1000, { host, drilled, keys, probes })
    this.#latest = { drill, ended: drill.run() }
    return drill.poll()
  }
}
