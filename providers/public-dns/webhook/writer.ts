import type {
  AddressSet,
  CheckStep,
  DnsChange,
  DnsRefusal,
  DnsWriter,
  FencingContext,
  TextEdit,
  ZoneReading,
} from '../writer.ts'
import { Denial, runCheck } from '../writing/check-steps.ts'
import { leftOverMarkers } from '../writing/markers.ts'
import { type DnsChangeObstacle, isWritableName } from '../writing/obstacles.ts'
import { indexSets } from '../writing/records.ts'
import { obstacleToEdit } from '../writing/text-edits.ts'
import { PLUGIN, type PluginRecord } from './endpoints.ts'
import { Failures } from './failures.ts'
import { Plugin } from './plugin.ts'
import { ownedRecords, Round } from './round.ts'

export interface WebhookOptions {
  readonly zone: string
  /** Where the plugin listens, such as `http://127.0.0.1:8888`. */
  readonly url: string
  /** False for a plugin that cannot hold TXT records. */
  readonly markers: boolean
  /** For one request with its whole answer. */
  readonly timeoutMs?: number
}

/** Writes a zone through a provider plugin of external-dns. */
export class WebhookWriter implements DnsWriter {
  readonly kind = 'webhook'
  readonly marks: boolean
  readonly isAtomic = false
  readonly zone: string
  readonly #plugin: Plugin
  readonly #failures = new Failures()
  /** The records of the last reading, with the markers. */
  #lastRead: readonly PluginRecord[] = []

  constructor({ zone, url, markers, timeoutMs }: WebhookOptions) {
    this.zone = zone
    this.marks = markers
    this.#plugin = new Plugin(zone, url, timeoutMs)
  }

  async read(_names: readonly string[], signal: AbortSignal): Promise<ZoneReading> {
    await this.#negotiate(signal)
    this.#lastRead = await this.#plugin.list(signal)
    return { records: ownedRecords(this.#lastRead, this.zone, this.marks), isWhole: true }
  }

  async normalise(sets: readonly AddressSet[], signal: AbortSignal): Promise<readonly AddressSet[]> {
    const serves = await this.#negotiate(signal)
    const served = sets.filter(({ name }) => isWritableName(name, this.zone) && serves(name))
    const adjusted = indexSets(await this.#plugin.adjust(served, signal))
    const standing = indexSets(this.#lastRead)
    return served.flatMap(({ name, type, values }) => {
      const kept = adjusted(name, type).filter(({ value }) => values.includes(value))
      if (kept[0] === undefined) return []
      // A plugin without TTLs lists none, and one that chooses the TTL itself adjusts it to none. Neither is a difference.
      const listed = standing(name, type)[0]?.ttlSeconds
      const ttlSeconds = listed === 0 || kept[0].ttlSeconds === 0 ? (listed ?? 0) : kept[0].ttlSeconds
      return [
        {
          name,
          type,
          values: [...new Set(kept.map(({ value }) => value))].sort(),
          ttlSeconds,
          proxied: false,
        },
      ]
    })
  }

  async apply(
    changes: readonly DnsChange[],
    reading: ZoneReading,
    fencing: FencingContext,
    signal: AbortSignal,
  ): Promise<readonly DnsRefusal[]> {
    if (changes.length === 0 && leftOverMarkers(this.#lastRead, this.zone, fencing.cluster).length === 0)
      return []
    return new Round(this.#plugin, this.marks, fencing, signal).apply(changes, reading, this.#failures)
  }

  restore(lost: AddressSet, fencing: FencingContext, signal: AbortSignal): Promise<boolean> {
    return new Round(this.#plugin, this.marks, fencing, signal).restore(lost)
  }

  async editChallenge(
    edit: TextEdit,
    _reading: ZoneReading,
    fencing: FencingContext,
    signal: AbortSignal,
  ): Promise<DnsChangeObstacle | null> {
    return (
      obstacleToEdit(edit, this.zone) ?? new Round(this.#plugin, this.marks, fencing, signal).editTexts(edit)
    )
  }

  check(signal: AbortSignal): Promise<readonly CheckStep[]> {
    return runCheck({
      server: () => this.#plugin.negotiate(signal).then(() => `${PLUGIN} answers`),
      credentials: 'the plugin keeps the credentials; reading tries them',
      clock: 'the protocol does not depend on the clock',
      zone: () => this.#negotiate(signal).then(() => `the domain filter of the plugin covers ${this.zone}`),
      read: async () => `the plugin lists ${(await this.#plugin.list(signal)).length} records of the zone`,
      write: async () => {
        const objection = await this.#plugin.write({}, signal)
        if (objection !== null) throw new Denial('write', objection.why)
        return 'the plugin takes an empty change; only a real one shows its rights at the DNS service'
      },
    })
  }

  /** A plugin for other domains would list the zone as empty. */
  async #negotiate(signal: AbortSignal): Promise<(name: string) => boolean> {
    const serves = await this.#plugin.negotiate(signal)
    if (serves(`_constellation.${this.zone}`)) return serves
    throw new Denial('zone', `${PLUGIN} does not serve ${this.zone}: add the zone to its domain filter`)
  }
}
