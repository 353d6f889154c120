import { isIPv4 } from 'node:net'
import type { HostPort } from '../../../discovery/host-port.ts'
import { resolveHost } from '../../../discovery/mesh/address.ts'
import { readOrEmpty } from '../../../runtime/read.ts'
import { refusal } from '../../cluster/joining/errors.ts'
import type { MeshPlace } from '../../cluster/joining/host/address.ts'
import type { Installation } from '../../cluster/joining/host/installation.ts'
import { untilMember } from '../../cluster/joining/host/own-agent.ts'
import type { Setup, SetupHooks } from '../../cluster/joining/host/setup.ts'
import type { Unit } from '../../cluster/joining/host/unit.ts'
import { hostAddresses } from '../../cluster/own-address/internet.ts'
import { effectiveConfig } from '../../cluster/settings/effective.ts'
import type { SettingRow } from '../../cluster/settings/rows.ts'
import { spoken } from '../../cluster/settings/value-text.ts'
import type { Config } from '../../config/types.ts'
import type {
  FeatureSetup,
  NeededPorts,
  RunningAgent,
  SettingValues,
  SetupChoices,
  SetupHost,
  SetupOffer,
  SetupPlan,
} from '../../contract/setup.ts'
import { SERVICE_SOCKET } from '../../process/service-socket.ts'
import { listed } from '../access/calls.ts'
import { ApiClient } from '../api-client.ts'
import {
  checkCommit,
  commit,
  type Edited,
  proposalWithout,
  propose,
  seenBy,
  untilSeen,
  withDefaults,
  withFlags,
} from './cluster-values.ts'
import { OPEN_PORTS } from './firewall/firewall.ts'
import {
  activeFirewalls,
  closedPortsWarning,
  listenersWarning,
  meshPorts,
  openPorts,
  portsText,
} from './firewall/open-ports.ts'
import { titleOf } from './flags.ts'
import { presentChoices } from './present.ts'
import { type Proposal, proposalOf } from './proposal.ts'

/** What the operator has asked for. */
export interface SetupWishes {
  readonly choices: SetupChoices
  readonly isDryRun?: boolean
  /** Without a flag no step runs, and a new cluster only gets its defaults. */
  readonly needsFlags?: boolean
  /** The choices are those of a proposal that the operator has accepted. */
  readonly isProposed?: boolean
}

interface Checked {
  readonly installation: Installation
  readonly isFounding: boolean
  readonly choices: SetupChoices
  /** As `SetupHost.config`. */
  readonly config: Config
  readonly plans: readonly SetupPlan[]
  readonly ports: readonly NeededPorts[]
  /** For the configuration file. */
  readonly settings: SettingValues
  readonly cluster: Edited
}

/** Runs the set-up steps of all features on this host. The agent gets all it needs before it starts, or else one restart. */
export class HostSetup implements SetupHooks {
  /** Whether a step had something to do. */
  hasChanged = false
  #wishes: SetupWishes
  readonly #setup: Setup
  readonly #features: readonly FeatureSetup[]
  readonly #warned = new Set<string>()
  #hasFirewall = false
  /** The cluster exists, but its only host has nothing but the agent, as after `init` in a script. */
  #isBare = false
  #checked: Checked | null = null

  constructor(wishes: SetupWishes, setup: Setup, features: readonly FeatureSetup[]) {
    this.#wishes = wishes
    this.#setup = setup
    this.#features = features
  }

  /** Whether this run creates a cluster and the flag was neither given nor accepted. It is known after `check`. */
  foundsWithout(flag: string): boolean {
    const { isFounding, choices } = this.#result()
    return isFounding && choices[flag] === undefined
  }

  /** Looks at what a host without other members can have besides the given flags, and changes nothing. `select` makes the list from the offers of the features. */
  async propose(
    isFounding: boolean,
    { listen, advertise }: MeshPlace,
    select: (offers: readonly SetupOffer[]) => readonly SetupOffer[],
  ): Promise<Proposal> {
    const { config } = this.#setup.installation
    this.#isBare = !isFounding && isEmpty(await presentChoices(this.#setup, this.#features))
    const host = this.#host(config, config, isFounding)
    const resolved = await resolveHost(advertise.host).catch((): readonly string[] => [])
    const advertised = resolved.find(isIPv4) ?? resolved[0] ?? advertise.host
    const context = { addresses: hostAddresses(advertised), given: this.#wishes.choices }
    const all = await Promise.all(
      this.#features.map(async ({ load }) => (await load()).offer?.(host, context)),
    )
    const offers = select(all.flatMap((offer) => offer ?? []))
    const proposal = await proposalOf(offers, this.#wishes.choices, (one) => this.#plan(one, isFounding))
    const ports = [...meshPorts(listen), ...(await this.#plan(proposal.choices, isFounding)).ports]
    const included = proposal.included.map((offer) =>
      offer.flag === OPEN_PORTS
        ? { ...offer, effect: `${offer.effect} ${portsText(ports) || 'no more ports'}` }
        : offer,
    )
    return { ...proposal, included }
  }

  /** Makes the following steps set up what was proposed. */
  accept({ choices }: Proposal): void {
    this.#wishes = { ...this.#wishes, choices, isProposed: true }
  }

  async check(isFounding: boolean): Promise<void> {
    this.#checked = await this.#plan(this.#wishes.choices, isFounding)
  }

  async openPorts(mesh: HostPort): Promise<void> {
    const { choices, config, ports } = this.#result()
    const needed = [...meshPorts(mesh), ...ports]
    for (const firewall of await activeFirewalls()) {
      this.#hasFirewall = true
      if (choices[OPEN_PORTS] === undefined) this.#warnOnce(closedPortsWarning(firewall, needed))
      else await openPorts(firewall, needed, this)
      this.#warnOnce(listenersWarning(firewall, config))
    }
  }

  async prepare(): Promise<void> {
    const { installation, isFounding, plans, settings, cluster } = this.#result()
    await this.openPorts(installation.reread().config.mesh.listen)
    const lines = Object.entries(settings).map(
      ([name, value]) => `${name} to ${spoken(value)} in ${installation.file}`,
    )
    if (lines.length > 0)
      await this.change(['set', 'Set'], lines, () => installation.reread().configure(settings))
    for (const plan of plans) await plan.prepare?.()
    if (isFounding) await this.#setInCluster(() => propose(installation.config, cluster.record))
  }

  async finish(): Promise<void> {
    const { installation, isFounding, choices, plans, cluster } = this.#result()
    const { config } = installation
    const { unit } = this.#setup
    if (isFounding) await untilSeen(config, cluster.changes)
    if (unit === null) return
    // A command without flags only gives rights, which works also where the socket is off.
    const api = this.#api(config, !isEmpty(choices))
    if (!isFounding && api !== null)
      await this.#setInCluster(async () => {
        await commit(api, cluster.changes)
        await untilSeen(config, cluster.changes)
      })
    if (plans.length === 0) return this.#sumUp(false)
    const agent = await this.#runningAgent(unit, api)
    const needsRestart = plans.some((plan) => plan.needsRestart?.(agent))
    if (needsRestart)
      await this.change(['restart', 'Restarted'], 'the agent', async () => {
        await unit.run('restart')
        await untilMember(installation.reread())
      })
    if (api !== null) for (const plan of plans) await plan.finish?.(api)
    this.#sumUp(needsRestart)
    const flags = this.#features.flatMap((feature) => feature.flags)
    const waiting = cluster.changes
      .filter((change) => change.needsRestart)
      .map(({ name }) => flags.find(({ setting }) => setting === name)?.title ?? name)
    if (!isFounding && waiting.length > 0)
      this.#setup.say(
        `If there are other hosts, repeat this command on them, one at a time. Until then they do not apply the change to ${listed(waiting)}.`,
      )
  }

  readonly change: SetupHost['change'] = async ([verb, did], what, work) => {
    this.hasChanged = true
    const { isDryRun } = this.#wishes
    if (!isDryRun) await work()
    this.#setup.detail?.(...[what].flat().map((each) => `${isDryRun ? `Would ${verb}` : did} ${each}.`))
  }

  async #plan(choices: SetupChoices, isFounding: boolean): Promise<Checked> {
    const installation = this.#setup.installation.reread()
    const own = installation.config
    const flags = this.#features.flatMap((feature) => feature.flags)
    const old = isFounding ? proposalWithout(own, flags, choices) : seenBy(own).settings
    let cluster = withFlags(old, own, flags, choices)
    const { config } = effectiveConfig(own, cluster.record)
    const host = this.#host(config, effectiveConfig(own, old).config, isFounding)
    const plans: SetupPlan[] = []
    for (const feature of this.#wishes.needsFlags && isEmpty(choices) ? [] : this.#features) {
      const plan = await (await feature.load()).plan(choices, host)
      if (plan !== null) plans.push(plan)
    }
    const settings: SettingValues = Object.assign({}, ...plans.map((plan) => plan.settings))
    await installation.edited(settings)
    if (host.isNewCluster) {
      const defaults = [...this.#features, ...plans].map((each) => each.defaults)
      cluster = withDefaults(cluster, own, Object.assign({}, ...defaults))
    } else if (this.#setup.unit === null && cluster.changes.length > 0) {
      const words = cluster.changes.map(({ name, value }) => `${name} ${spoken(value)}`).join(' ')
      throw refusal(`this cluster exists already: run "constellation settings set ${words}"`)
    }
    const api = this.#setup.unit && this.#api(own, !isEmpty(choices))
    if (api && !isFounding && (await this.#setup.unit?.property('ActiveState')) === 'active')
      await checkCommit(api, cluster.changes)
    const steps = await Promise.all(this.#features.map((feature) => feature.load()))
    const ports = steps.flatMap((each) => each.ports?.(choices, config) ?? [])
    return { installation, isFounding, choices, config, plans, ports, settings, cluster }
  }

  /** Says in one line what the flags have set up, unless each change was printed. */
  #sumUp(isRestarted: boolean): void {
    if (!this.hasChanged || this.#setup.detail !== undefined) return
    const flags = this.#features.flatMap((feature) => feature.flags)
    const done = Object.entries(this.#result().choices)
      .filter(([flag]) => flag !== OPEN_PORTS || this.#hasFirewall)
      .map(([flag, value]) => titleOf(flag, flags) + (value === true ? '' : ` ${value}`))
    if (done.length > 0)
      this.#setup.say(`Set up ${done.join(', ')}.${isRestarted ? ' Restarted the agent.' : ''}`)
  }

  #host(config: Config, before: Config, isFounding: boolean): SetupHost {
    const { installation, unit, say } = this.#setup
    const { isProposed = false } = this.#wishes
    const cluster = { isFounding, isNewCluster: isFounding || this.#isBare }
    return { config, before, ...cluster, isProposed, file: installation.file, unit, say, change: this.change }
  }

  async #setInCluster(work: () => Promise<void>): Promise<void> {
    const { changes } = this.#result().cluster
    const lines = changes.map(({ name, value }) => `${name} to ${spoken(value)} for all hosts`)
    if (lines.length > 0) await this.change(['set', 'Set'], lines, work)
  }

  /** For `--dry-run`, the settings that would be changed count as waiting. */
  async #runningAgent(unit: Unit, api: ApiClient | null): Promise<RunningAgent> {
    const { settings, cluster } = this.#result()
    const { isDryRun } = this.#wishes
    const status = readOrEmpty(`/proc/${await unit.property('MainPID')}/status`)
    if (!isDryRun) await api?.expect('/api/v1/reload', { method: 'PUT' })
    const rows = ((await api?.expectJson('/api/v1/config')) ?? []) as readonly SettingRow[]
    const waiting = [...rows.filter((row) => 'untilRestart' in row), ...(isDryRun ? cluster.changes : [])]
    return {
      status,
      pending: [...waiting.map(({ name }) => name), ...(isDryRun ? Object.keys(settings) : [])],
    }
  }

  /** The agent on its unix socket, where root needs no token; null if that is off. @throws JoinError if it is off and needed */
  #api({ socket, origin }: Config, isNeeded: boolean): ApiClient | null {
    const where = origin.found.get('http.socket')?.where
    if (socket !== null || where === undefined)
      return new ApiClient(`unix://${socket ?? SERVICE_SOCKET}`, 'http.socket')
    if (!isNeeded) return null
    throw refusal(
      `these flags need the unix socket of the agent: take http.socket out of ${where}, and restart the agent`,
    )
  }

  /** `join` looks at the firewall before and after it knows the settings of the cluster. */
  #warnOnce(lines: readonly string[]): void {
    if (lines.length > 0 && !this.#warned.has(lines.join())) this.#setup.say(...lines)
    this.#warned.add(lines.join())
  }

  #result(): Checked {
    if (this.#checked === null) throw new Error('the host has not been checked')
    return this.#checked
  }
}

function isEmpty(values: object): boolean {
  return Object.keys(values).length === 0
}
