import type { ApiClient } from '../cli/api-client.ts'
import type { Unit } from '../cluster/joining/host/unit.ts'
import type { HostAddresses } from '../cluster/own-address/internet.ts'
import type { Config } from '../config/types.ts'

/** A flag of `init`, `join` and `setup`. */
export interface SetupFlag {
  /** Without the dashes. */
  readonly name: string
  /** What the help calls its value. A flag without one is a switch. */
  readonly value?: string
  readonly description: string
  /** The setting of the cluster that gets the value. `join` lacks such a flag, because the cluster hands the setting on. */
  readonly setting?: string
  /** What a switch gives to that setting. Default: true. */
  readonly settingValue?: string
  /** A switch that changes the whole cluster, and that `join` therefore lacks too. */
  readonly isForCluster?: true
  /** What the proposal and the result call the thing that the flag sets up, such as "access control". */
  readonly title?: string
}

/** The flags that were given, by name. A switch is true. */
export type SetupChoices = Readonly<Record<string, string | true>>

/** Values by the path of their setting, as the configuration file has them. */
export type SettingValues = Readonly<Record<string, string | boolean | readonly string[]>>

/** What a feature adds to `init`, `join` and `setup`. */
export interface FeatureSetup {
  readonly flags: readonly SetupFlag[]
  /** Settings that `init` gives a new cluster, unless the configuration has them. Existing clusters stay as they are. */
  readonly defaults?: SettingValues
  load(): Promise<SetupSteps>
}

/** The steps of a feature. None of these functions changes anything. */
export interface SetupSteps {
  /** Returns what `init` proposes for this host; null if the feature has nothing to do there. */
  offer?(host: SetupHost, context: OfferContext): Promise<SetupOffer | null>
  /** The flags that make another host like this one. `invite` prints them, and `setup` without flags repeats them. */
  present?(config: Config): Promise<SetupChoices>
  /** The ports at which other machines must reach this host. */
  ports?(choices: SetupChoices, config: Config): readonly NeededPorts[]
  /** Checks all it can, and answers what to do; null for nothing. @throws JoinError that says what to change */
  plan(choices: SetupChoices, host: SetupHost): Promise<SetupPlan | null>
}

/** What `init` knows when it makes its proposal. */
export interface OfferContext {
  readonly addresses: HostAddresses
  readonly given: SetupChoices
}

/** One line of the proposal of `init`. */
export interface SetupOffer {
  /** The name of the switch that is proposed. */
  readonly flag: string
  /** For a flag that is no switch. It is judged last, together with the included switches. */
  readonly value?: string
  /** Further flags that are proposed together with the switch. */
  readonly along?: SetupChoices
  /** What the switch does to this host, in a few words. */
  readonly effect: string
  /** The name of another proposed switch, without which this one is left out. */
  readonly needs?: string
  /** Why this host cannot have it now, and what to do about that. The proposal then leaves the switch out. */
  readonly obstacle?: string | null
}

/** TCP ports that a firewall must let in. `purpose` says in a few words who needs them. */
export interface NeededPorts {
  readonly ports: readonly number[]
  readonly purpose: string
  /** The only address that needs them. By default every address does. */
  readonly from?: string
  /** By default only TCP. */
  readonly protocols?: readonly ('tcp' | 'udp')[]
}

/** The host that is being set up. */
export interface SetupHost {
  /** The configuration under the settings of the cluster, with the flags that are settings. */
  readonly config: Config
  /** The same without these flags. */
  readonly before: Config
  /** Whether the agent of this host creates a cluster in this run. */
  readonly isFounding: boolean
  /** Whether the cluster gets the defaults of `init`: it is created in this run, or its only host has had nothing but the agent. */
  readonly isNewCluster: boolean
  /** Whether the operator has accepted the proposal of `init`. */
  readonly isProposed?: boolean
  /** The configuration file. */
  readonly file: string
  /** Null where the operator starts the agent. */
  readonly unit: Unit | null
  say(line: string): void
  /** Does `work`, and with `--verbose` prints "`did` `what`.". `--dry-run` only prints "Would `verb` `what`.". A list gives several lines. */
  change(
    verbs: readonly [verb: string, did: string],
    what: string | readonly string[],
    work: () => Promise<unknown>,
  ): Promise<void>
}

/** The agent as it runs now. An earlier run may have changed the host, and failed before the restart. */
export interface RunningAgent {
  /** The text of its /proc/PID/status. */
  readonly status: string
  /** The settings that wait for a restart. */
  readonly pending: readonly string[]
}

/** What a feature does to a host. Each step looks at what is there, so that running it again mends a failure. */
export interface SetupPlan {
  /** For the configuration file of this host. */
  readonly settings?: SettingValues
  /** Like `FeatureSetup.defaults`. */
  readonly defaults?: SettingValues
  /** Runs before the agent is started. */
  prepare?(): Promise<void>
  /** Whether the running agent lacks a right or a setting of this plan. */
  needsRestart?(agent: RunningAgent): boolean
  /** Runs when the agent is a member and has all settings. `api` needs no token. */
  finish?(api: ApiClient): Promise<void>
}
