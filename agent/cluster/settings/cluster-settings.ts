import { type CallOptions, type ConsensusClient, SETTINGS_KEY } from '../../../consensus/client.ts'
import { isConsensusError } from '../../../consensus/errors.ts'
import { ReplicatedRecord, type Versioned } from '../../../consensus/records/record.ts'
import { announcementOf, schemaHash } from './announcement.ts'
import { edit, type SettingsChange, type SettingsEdit } from './edit.ts'
import { SettingsError } from './errors.ts'
import { compare, type SettingsListing } from './listing.ts'
import type { NodeSettings } from './node-settings.ts'
import { decodeRecord, encodeRecord, type SettingsRecord } from './record.ts'
import { SettingsSurvey, type SettingsSurveyCollaborators } from './survey.ts'

interface SettingsCollaborators extends SettingsSurveyCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'status'>
  /** Unix milliseconds. */
  readonly wall: () => number
}

/** A request to change settings. */
interface Request {
  readonly wishes: SettingsEdit
  readonly setBy: string
  /** Only if this is the index of the record. */
  readonly cas?: number | undefined
  /** Check everything and write nothing. */
  readonly dryRun?: boolean
}

/**
 * What operators do with the settings of the cluster. These are one record (`record.ts`) in one key. `RecordFollower` takes it
 * to the `NodeSettings` of each node, which lay it over the node's file (`effective.ts`).
 */
export class ClusterSettings {
  readonly node: NodeSettings
  readonly #with: SettingsCollaborators
  readonly #record: ReplicatedRecord<SettingsRecord>
  readonly #survey: SettingsSurvey

  constructor(collaborators: SettingsCollaborators) {
    this.node = collaborators.settings
    this.#with = collaborators
    this.#record = new ReplicatedRecord(
      { key: SETTINGS_KEY, decode: ({ value }) => decodeRecord(value), encode: encodeRecord },
      collaborators,
    )
    this.#survey = new SettingsSurvey(collaborators)
  }

  /** Without a leader it lists the record that this node saw last. */
  async list(options: CallOptions): Promise<SettingsListing> {
    const latest = await this.#record.read('consistent', options).catch((error: unknown) => {
      if (isConsensusError(error)) return null
      throw error
    })
    const record = latest === null ? this.node.record : this.#settingsOf(latest)
    const index = latest?.index ?? 0
    return { index, stale: latest === null, ...compare(this.node.own, record, await this.#survey.ask({})) }
  }

  /** Changes all these settings or none. @throws SettingsError, ConsensusError as `ConsensusClient.propose` */
  async change(
    { wishes, setBy, cas, dryRun }: Request,
    options: CallOptions,
  ): Promise<readonly SettingsChange[]> {
    let made: readonly SettingsChange[] = []
    const isDone = await this.#record.update(async (old) => {
      if (cas !== undefined && cas !== old.index) throw changedMeanwhile()
      const setAt = new Date(this.#with.wall()).toISOString().replace(/\.\d+/, '')
      const { record, changes } = edit(this.#settingsOf(old), wishes, { own: this.node.own, setBy, setAt })
      const names = changes.filter(({ value }) => value !== null).map(({ name }) => name)
      if (names.length > 0) await this.#requireConsent(record, names)
      made = changes
      return changes.length === 0 || dryRun ? undefined : record
    }, options)
    if (!isDone) throw changedMeanwhile()
    return made
  }

  /** While the key holds something else, the settings that this node saw last count. */
  #settingsOf({ value, index }: Versioned<SettingsRecord>): SettingsRecord {
    return index === 0 ? {} : (value ?? this.node.record)
  }

  /** Each voter must know the new names, because it may lead tomorrow, and no node that knows a value may object to it. */
  async #requireConsent(record: SettingsRecord, names: readonly string[]): Promise<void> {
    const { client, membership } = this.#with
    const nodes = await this.#survey.ask(record)
    const refusal = (message: string): Error => new SettingsError('SET_NOT_EVERYWHERE', message)
    const schema = schemaHash(this.node.own.origin.schema)
    for (const { id } of client.status().peers.filter(({ voter }) => voter)) {
      const member = membership.members().find((each) => each.id === id)
      const voter = member?.name ?? id
      const report = nodes.find((node) => node.member.id === id)?.report
      const unknown = report && names.find((name) => !report.known.includes(name))
      if (unknown)
        throw refusal(`the voter ${voter} cannot take ${unknown} from the cluster; upgrade it first`)
      if (!report && announcementOf(member?.meta ?? {})?.schema !== schema)
        throw refusal(
          `the voter ${voter} does not answer and may be of another release; start it, or take it out with \`sudo constellation forget\``,
        )
    }
    for (const { member, report } of nodes) {
      const objection = report?.objections.find(({ key }) => report.known.includes(key ?? ''))
      if (objection !== undefined) throw refusal(`${member.name} could not apply this: ${objection.text}`)
    }
  }
}

function changedMeanwhile(): SettingsError {
  return new SettingsError(
    'SET_CHANGED',
    'somebody else has changed the settings meanwhile; list them and try again',
  )
}
