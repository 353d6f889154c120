import type { Logger } from 'pino'
import type { ConsensusClient } from '../../../consensus/client.ts'
import { DnsWriterError } from '../errors.ts'
import { namesAbove } from '../plan/challenge-names.ts'
import { type ChallengeObstacle, hiding, obstacleToChallenge } from '../plan/challenge-obstacles.ts'
import type { Problem, Wish } from '../plan/desired.ts'
import { isAddress, planZone, type RecordOwnership, type Step } from '../plan/planner.ts'
import { type Shadow, shadowsIn, standInsFor } from '../plan/stand-ins.ts'
import type {
  DnsRefusal,
  DnsWriter,
  FencingContext,
  StandingRecord,
  TextEdit,
  ZoneReading,
} from '../writer.ts'
import { EDITED, subjectOf } from '../writing/obstacles.ts'
import { type ChallengeEntry, ChallengeMemory } from './challenge-memory.ts'
import { LateValues } from './late-values.ts'
import type { GuardedCall } from './memory.ts'
import type { ChallengeRequest, ChallengeValue, ChallengeWriteResult } from './requests.ts'

interface ChallengesCollaborators {
  readonly client: ConsensusClient
  readonly now: () => number
  readonly log: Logger
}

/** The zone as a round has read it, and what the cluster wants there for good. */
interface Zone {
  readonly records: readonly StandingRecord[]
  readonly wishes: readonly Wish[]
  readonly ownership: (record: StandingRecord) => RecordOwnership
}

/**
 * The part of a round that concerns DNS-01: `load`, `lasting`, `plan`, `save`, and `write` after the addresses. Stand-ins come a round
 * before their TXT value and go a round after it, so each step rests on what the service has shown. One instance serves one tenure.
 */
export class Challenges {
  readonly #writer: DnsWriter
  readonly #log: Logger
  readonly #memory: ChallengeMemory
  readonly #late: LateValues
  /** The values that this round is asked to write. A round that nobody asked for only removes. */
  #asked: readonly ChallengeValue[] = []
  /** By the name of the challenge, as of this round. */
  readonly #shadows = new Map<string, Shadow>()
  readonly #verdicts = new Map<string, Omit<ChallengeWriteResult, 'name'>>()
  #stuck: readonly Problem[] = []
  #hasWritten = false

  constructor(writer: DnsWriter, collaborators: ChallengesCollaborators) {
    this.#writer = writer
    this.#log = collaborators.log
    this.#memory = new ChallengeMemory(writer, collaborators)
    this.#late = new LateValues(writer.isAtomic)
  }

  /** What became of each name that the last round was asked for. A name that waits for its stand-ins is missing. */
  get verdicts(): readonly ChallengeWriteResult[] {
    return [...this.#verdicts].map(([name, verdict]) => ({ name, ...verdict }))
  }

  /** The values that the last round could not remove. */
  get problems(): readonly Problem[] {
    return this.#stuck
  }

  /** Whether the last round changed a TXT record. */
  get hasWritten(): boolean {
    return this.#hasWritten
  }

  /** Whether the cluster may have written any of these values here. Not during a round. */
  async knows(cluster: string, values: readonly string[], signal: AbortSignal): Promise<boolean> {
    await this.#memory.load(cluster, signal)
    return this.#memory.entries.some(({ value }) => values.includes(value))
  }

  /** Begins a round. Answers the names that it has to read. */
  async load(
    cluster: string,
    request: ChallengeRequest | null,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    await this.#memory.load(cluster, signal)
    if (request !== null) this.#memory.take(request)
    this.#asked = request?.add ?? []
    this.#late.keep(
      this.#memory.entries,
      this.#asked.filter((value) => !this.#memory.wasStored(value)),
    )
    this.#shadows.clear()
    this.#verdicts.clear()
    this.#hasWritten = false
    const around = this.#memory.entries.flatMap(({ name }) => [
      name,
      ...namesAbove(name, this.#writer.zone).flatMap((above) => [above, `*.${above}`]),
    ])
    return [...around, ...this.#memory.standIns]
  }

  /** The records without the stand-ins and the TXT records of challenges. A name that the cluster now wants is no stand-in any more. */
  lasting({ records, wishes, ownership }: Zone): readonly StandingRecord[] {
    const { entries, standIns } = this.#memory
    if (entries.length + standIns.length === 0) return records
    const passing = new Set(standIns).difference(servedBy(wishes))
    const names = new Set(entries.map(({ name }) => name))
    return records.filter((record) =>
      isAddress(record)
        ? !passing.has(record.name) || ownership(record) === 'foreign'
        : record.type !== 'TXT' || !names.has(record.name),
    )
  }

  /** The steps that make, move and delete stand-ins. @param steps those of the lasting records */
  plan(zone: Zone, steps: readonly Step[]): readonly Step[] {
    if (this.#memory.entries.length + this.#memory.standIns.length === 0) return []
    const lasting = new Set(this.lasting(zone))
    this.#findShadows(zone.records, [...lasting])
    const served = servedBy(zone.wishes)
    const copies = [...this.#shadows.values()].flatMap((shadow) => standInsFor(shadow, steps))
    const wanted = new Map(copies.filter(({ name }) => !served.has(name)).map((wish) => [wish.name, wish]))
    const records = zone.records.filter((record) => isAddress(record) && !lasting.has(record))
    const plan = planZone({
      zone: this.#writer.zone,
      wishes: [...wanted.values()],
      records,
      ownership: zone.ownership,
      adopt: new Set(),
    })
    this.#memory.standIns = [...new Set([...wanted.keys(), ...records.map(nameOf)])].sort()
    return [...plan.steps, ...plan.leftovers].map((step) => ({ ...step, unit: this.#branchOf(step.name) }))
  }

  /** Whether a name has to stay for now. Without it, a TXT value above or below it might hide a wildcard. */
  pins(name: string): boolean {
    const branch = this.#branchOf(name)
    return this.#memory.entries.some((entry) => this.#branchOf(entry.name) === branch)
  }

  /** Comes before the first write of the round. @throws as `setUnderLease` */
  save(call: GuardedCall): Promise<void> {
    return this.#memory.save(call)
  }

  /**
   * Adds and removes the TXT values. A service that refuses them or does not answer fails the challenges, and not the zone.
   * @param refusals of this round's addresses
   * @throws DnsWriterError `DNS_FENCED` or `DNS_RATE_LIMITED`
   */
  async write(
    reading: ZoneReading,
    refusals: readonly DnsRefusal[],
    fencing: FencingContext,
    signal: AbortSignal,
  ): Promise<void> {
    const stuck: Problem[] = []
    const stands = standsIn(reading.records)
    for (const [name, entries] of Map.groupBy(this.#memory.entries, nameOf)) {
      const asked = entries.filter(({ isOpen, value }) => isOpen && this.#asks(name, value))
      const isDue = asked.length > 0 && this.#isCovered(name, reading.records, refusals)
      const edit = {
        name,
        add: isDue ? asked.filter((entry) => !stands(entry)).map(textOf) : [],
        remove: entries.filter((entry) => !entry.isOpen && stands(entry)).map(textOf),
      }
      const verdict = await this.#send(edit, reading, fencing, signal)
      if (isDue && verdict !== null && !this.#verdicts.has(name)) this.#verdicts.set(name, verdict)
      if (edit.remove.length > 0 && verdict !== null && verdict.result !== 'written')
        stuck.push({ name, message: `the TXT value of a finished challenge stays: ${verdict.detail}` })
    }
    this.#stuck = stuck
  }

  #findShadows(records: readonly StandingRecord[], lasting: readonly StandingRecord[]): void {
    const [memory, late, writer] = [this.#memory, this.#late, this.#writer]
    const stands = standsIn(records)
    const isGone = (entry: ChallengeEntry): boolean => !entry.isOpen && !stands(entry)
    memory.forget((entry) => isGone(entry) && !late.mayAppear(entry), 0)
    memory.forget(isGone, late.watchMs)
    const shadowOf = shadowsIn(lasting, writer.zone)
    for (const entry of memory.entries) {
      const shadow = entry.mayHide ? null : shadowOf(entry.name)
      const obstacle = obstacleToChallenge(entry.name, shadow, { writer, records })
      if (obstacle !== null) this.#refuse(entry, obstacle)
      if (shadow !== null && writer.isAtomic && (obstacle === null || memory.wasStored(entry)))
        this.#shadows.set(entry.name, shadow)
    }
  }

  #refuse(entry: ChallengeEntry, obstacle: ChallengeObstacle): void {
    const memory = this.#memory
    if (this.#asks(entry.name, entry.value)) this.#verdicts.set(entry.name, obstacle)
    if (memory.wasStored(entry)) memory.close((each) => each === entry)
    else memory.entries = memory.entries.filter((each) => each !== entry)
  }

  /** Whether the reading shows all stand-ins that a TXT record at `name` needs. */
  #isCovered(name: string, records: readonly StandingRecord[], refusals: readonly DnsRefusal[]): boolean {
    const shadow = this.#shadows.get(name)
    if (shadow === undefined) return true
    const standing = new Set(records.filter(isAddress).map((record) => `${record.name} ${record.type}`))
    const needed = standInsFor(shadow, []).flatMap(({ sets }) => sets)
    const missing = needed.filter((set) => !standing.has(`${set.name} ${set.type}`)).map(nameOf)
    const refusal = refusals.find(({ change }) => missing.includes(subjectOf(change).name))
    if (refusal?.kind === 'denied')
      this.#verdicts.set(
        name,
        hiding(name, shadow, `${missing.join(' and ')} got no address: ${refusal.why}`),
      )
    return missing.length === 0
  }

  /** Null if the zone has changed since the reading. */
  async #send(
    edit: TextEdit,
    reading: ZoneReading,
    fencing: FencingContext,
    signal: AbortSignal,
  ): Promise<Omit<ChallengeWriteResult, 'name'> | null> {
    const { name, add, remove } = edit
    if (add.length + remove.length === 0) return { result: 'written', detail: '' }
    try {
      const named = (value: string): ChallengeValue => ({ name, value })
      const answered = this.#late.sending(add.map(named), remove.map(named))
      const obstacle = await this.#writer.editChallenge(edit, reading, fencing, signal)
      answered(obstacle === null)
      if (obstacle !== null) return obstacle === EDITED ? null : { result: 'refused', detail: obstacle.why }
    } catch (error) {
      if (!(error instanceof DnsWriterError) || !['DNS_DENIED', 'DNS_UNAVAILABLE'].includes(error.code))
        throw error
      return { result: error.code === 'DNS_DENIED' ? 'refused' : 'unavailable', detail: error.message }
    }
    this.#hasWritten = true
    const about = { zone: this.#writer.zone, record: `${name} TXT`, fencingToken: fencing.fencingToken }
    this.#log.info({ ...about, before: remove, after: add }, 'a DNS record was written')
    return { result: 'written', detail: '' }
  }

  #asks(name: string, value: string): boolean {
    return this.#asked.some((each) => each.name === name && each.value === value)
  }

  /** The name directly below the zone that holds `name`. */
  #branchOf(name: string): string {
    const { zone } = this.#writer
    return [name, ...namesAbove(name, zone)].findLast((each) => each !== zone) ?? zone
  }
}

const nameOf = ({ name }: { readonly name: string }): string => name
const textOf = ({ value }: ChallengeValue): string => value

function servedBy(wishes: readonly Wish[]): ReadonlySet<string> {
  return new Set(wishes.filter(({ sets }) => sets.length > 0).map(nameOf))
}

function standsIn(records: readonly StandingRecord[]): (value: ChallengeValue) => boolean {
  const texts = new Set(
    records.filter(({ type }) => type === 'TXT').map(({ name, value }) => `${name} ${value}`),
  )
  return ({ name, value }) => texts.has(`${name} ${value}`)
}
