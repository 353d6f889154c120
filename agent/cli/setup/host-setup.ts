import { readOrEmpty } from '../../../runtime/read.ts'
import { refusal } from '../../cluster/joining/errors.ts'
import type { Installation } from '../../cluster/joining/host/installation.ts'
import { untilMember } from '../../cluster/joining/host/own-agent.ts'
import type { Setup, Steps } from '../../cluster/joining/host/setup.ts'
import type { Unit } from '../../cluster/joining/host/unit.ts'
import { effectiveConfig } from '../../cluster/settings/effective.ts'
import type { SettingRow } from '../../cluster/settings/rows.ts'
import { spoken } from '../../cluster/settings/value-text.ts'
import type { Config } from '../../config/types.ts'
import type { FeatureSetup, SettingValues, SetupChoices, SetupHost, SetupPlan } from '../../contract/setup.ts'
import { SERVICE_SOCKET } from '../../process/service-socket.ts'
import { ApiClient } from '../api-client.ts'
import { type Edited, propose, seenBy, untilSeen, withDefaults, withFlags } from './cluster-values.ts'
import type { Dialogue } from './dialogue.ts'
import { askOffers, type Offer } from './offers.ts'

/** What the operator has asked for. */
export interface SetupWishes {
  readonly choices: SetupChoices
  readonly isDryRun?: boolean
  /** Without a flag no step runs, and a new cluster only gets its defaults. */
  readonly needsFlags?: boolean
  /** Offers the flags to the founder of a cluster who gave none. */
  readonly dialogue?: Dialogue | null
}

interface Checked {
  readonly installation: Installation
  readonly isFounding: boolean
  readonly plans: readonly SetupPlan[]
  /** For the configuration file. */
  readonly settings: SettingValues
  readonly cluster: Edited
}

/** Runs the set-up steps of all features on this host. The agent gets all it needs before it starts, or else one restart. */
export class HostSetup implements Steps {
  /** Whether a step had something to do. */
  hasChanged = false
  readonly #wishes: SetupWishes
  readonly #setup: Setup
  readonly #features: readonly FeatureSetup[]
  #checked: Checked | null = null

  constructor(wishes: SetupWishes, setup: Setup, features: readonly FeatureSetup[]) {
    this.#wishes = wishes
    this.#setup = setup
    this.#features = features
  }

  async check(isFounding: boolean): Promise<void> {
    const { choices, dialogue } = this.#wishes
    const offers = dialogue && isFounding && isEmpty(choices) && this.#setup.unit !== null
    const plan = (wanted: SetupChoices): Promise<Checked> => this.#plan(wanted, isFounding)
    this.#checked = await plan(offers ? await askOffers(await this.#offers(), dialogue, plan) : choices)
  }

  async prepare(): Promise<void> {
    const { installation, isFounding, plans, settings, cluster } = this.#result()
    if (!isEmpty(settings))
      await this.change(['set', 'Set'], `${listed(Object.entries(settings))} in ${installation.file}`, () =>
        installation.reread().configure(settings),
      )
    for (const plan of plans) await plan.prepare?.()
    if (isFounding) await this.#setInCluster(() => propose(installation.config, cluster.record))
  }

  async finish(): Promise<void> {
    const { installation, isFounding, plans, cluster } = this.#result()
    const { config } = installation
    const { unit } = this.#setup
    if (isFounding) await untilSeen(config, cluster.changes)
    if (unit === null || (plans.length === 0 && (isFounding || cluster.changes.length === 0))) return
    const api = new ApiClient(`unix://${socketOf(config)}`, 'http.socket')
    if (!isFounding)
      await this.#setInCluster(async () => {
        const json = Object.fromEntries(cluster.changes.map(({ name, value }) => [name, value]))
        await api.expect('/api/v1/settings', { method: 'PUT', json })
        await untilSeen(config, cluster.changes)
      })
    if (await this.#needsRestart(unit, api))
      await this.change(['restart', 'Restarted'], 'the agent', async () => {
        await unit.run('restart')
        await untilMember(installation.reread())
      })
    for (const plan of plans) await plan.finish?.(api)
    const waiting = cluster.changes.filter(({ needsRestart }) => needsRestart).map(({ name }) => name)
    if (!isFounding && waiting.length > 0)
      this.#setup.say(
        `For ${waiting.join(' and ')}, run "sudo constellation setup" on the other hosts, one at a time.`,
      )
  }

  readonly change: SetupHost['change'] = async ([verb, did], what, work) => {
    this.hasChanged = true
    if (this.#wishes.isDryRun) return this.#setup.say(`Would ${verb} ${what}.`)
    await work()
    this.#setup.say(`${did} ${what}.`)
  }

  async #plan(choices: SetupChoices, isFounding: boolean): Promise<Checked> {
    const installation = this.#setup.installation.reread()
    const own = installation.config
    const old = isFounding ? this.#proposalWithout(choices, own) : seenBy(own).settings
    const flags = this.#features.flatMap((feature) => feature.flags)
    let cluster = withFlags(old, own, flags, choices)
    const host = this.#host(effectiveConfig(own, cluster.record).config, effectiveConfig(own, old).config)
    const plans: SetupPlan[] = []
    for (const feature of this.#wishes.needsFlags && isEmpty(choices) ? [] : this.#features) {
      const plan = await (await feature.load()).plan(choices, host)
      if (plan !== null) plans.push(plan)
    }
    const settings: SettingValues = Object.assign({}, ...plans.map((plan) => plan.settings))
    await installation.edited(settings)
    if (isFounding) {
      const defaults = [...this.#features, ...plans].map((each) => each.defaults)
      cluster = withDefaults(cluster, own, Object.assign({}, ...defaults))
    } else if (this.#setup.unit === null && cluster.changes.length > 0) {
      const words = cluster.changes.map(({ name, value }) => `${name} ${spoken(value)}`).join(' ')
      throw refusal(`this cluster exists already: run "constellation settings set ${words}"`)
    }
    if (this.#setup.unit !== null && (plans.length > 0 || (!isFounding && cluster.changes.length > 0)))
      socketOf(own)
    return { installation, isFounding, plans, settings, cluster }
  }

  /** What an earlier `init` left for an agent that has not run yet. A flag may still correct it. */
  #proposalWithout(choices: SetupChoices, own: Config): Edited['record'] {
    const { isProposal, settings } = seenBy(own)
    const given = this.#features.flatMap(({ flags }) => flags).filter(({ name }) => name in choices)
    const kept = Object.entries(settings).filter(([name]) => !given.some(({ setting }) => setting === name))
    return isProposal ? Object.fromEntries(kept) : {}
  }

  async #offers(): Promise<readonly Offer[]> {
    const { config } = this.#setup.installation
    const offers: Offer[] = []
    for (const { flags, load } of this.#features) {
      const questions = (await (await load()).questions?.(this.#host(config, config))) ?? {}
      for (const flag of flags) {
        const question = questions[flag.name]
        if (question !== undefined) offers.push({ flag, question })
      }
    }
    return offers
  }

  #host(config: Config, before: Config): SetupHost {
    const { installation, unit, say } = this.#setup
    return { config, before, file: installation.file, unit, say, change: this.change }
  }

  async #setInCluster(work: () => Promise<void>): Promise<void> {
    const values = this.#result().cluster.changes.map(({ name, value }) => [name, value] as const)
    if (values.length > 0) await this.change(['set', 'Set'], `${listed(values)} for all hosts`, work)
  }

  /** It asks the agent, and not what this run has changed: an earlier run may have failed before the restart. */
  async #needsRestart(unit: Unit, api: ApiClient): Promise<boolean> {
    const { installation, plans, settings, cluster } = this.#result()
    const status = readOrEmpty(`/proc/${await unit.property('MainPID')}/status`)
    if (plans.some((plan) => plan.needsRestart?.(status))) return true
    if (!this.#wishes.isDryRun) await api.expect('/api/v1/reload', { method: 'PUT' })
    else if (cluster.changes.some(({ needsRestart }) => needsRestart)) return true
    else if (
      Object.keys(settings).some((name) => !installation.config.origin.schema.settings.get(name)?.reloadable)
    )
      return true
    const rows = (await api.expectJson('/api/v1/config')) as readonly SettingRow[]
    return rows.some((row) => 'untilRestart' in row)
  }

  #result(): Checked {
    if (this.#checked === null) throw new Error('the host has not been checked')
    return this.#checked
  }
}

/** The socket on which root needs no token. @throws JoinError if the configuration turns it off */
function socketOf({ socket, origin }: Config): string {
  const where = origin.found.get('http.socket')?.where
  if (socket !== null || where === undefined) return socket ?? SERVICE_SOCKET
  throw refusal(
    `these steps need the unix socket of the agent: take http.socket out of ${where}, and restart the agent`,
  )
}

function isEmpty(values: object): boolean {
  return Object.keys(values).length === 0
}

function listed(values: readonly (readonly [string, unknown])[]): string {
  return values.map(([name, value]) => `${name} to ${spoken(value)}`).join(', ')
}
