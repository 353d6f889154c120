import { dataHolderOf, epochOf } from '../../../../../providers/projects/model/pooled.ts'
import type { Move, Project } from '../../../../../providers/projects/model/project.ts'
import { TAKEOVER_AGE_MS_MAX } from '../../../../../providers/projects/model/standby.ts'
import { statusOf } from '../../../../../providers/projects/schedule/cluster.ts'
import type { StandbyModel } from './model.ts'
import type { StandbyHost } from './model-host.ts'
import { type ModelVolume, NO_WRITES, type Writes, writesAfter } from './model-pool.ts'

/** A broken promise of the product, as opposed to a crash of the code. */
export class StandbyViolation extends Error {}

export function demand(isKept: boolean, otherwise: string): asserts isKept {
  if (!isKept) throw new StandbyViolation(otherwise)
}

/** Makes the writes of the containers that run, and judges them and each change of the record. */
export class Invariants {
  /** The states and the steps of moves that have occurred. */
  readonly reached = new Set<string>()
  readonly history: string[] = []
  readonly #model: StandbyModel
  /** The data that the project must go on with. */
  #expected: Writes = NO_WRITES
  /** The subvolumes that a takeover has left behind, with the data that it went on with. */
  readonly #left = new Map<ModelVolume, { readonly host: StandbyHost; readonly base: Writes }>()
  /** The subvolumes whose writers only the word of a user has ruled out. */
  readonly #vouched = new Set<ModelVolume>()
  /** The versions that were rolled back, which leaves their writes to an earlier version. */
  readonly #abandoned = new Set<number>()
  /** Earlier writes may have the version numbers of a removed record. */
  #recordedAtMs = 0
  /** The version for which `rollback --with-data` has restored the data. */
  #restoredFor: number | undefined
  /** The data that the last restore has replaced. */
  #replaced: Writes = NO_WRITES
  /** The hosts that were blocked in each tick of the present move. */
  #blocked: readonly StandbyHost[] = []
  /** The project was stopped during the present move, and so needed no fit target. */
  #wasStopped = false

  constructor(model: StandbyModel) {
    this.#model = model
  }

  note(text: string): void {
    this.history.push(`${this.#model.nowMs / 1000} s: ${text}`)
  }

  write(): void {
    const { hosts, nowMs, project } = this.#model
    if (project?.current == null) this.#recordedAtMs = nowMs
    this.#blocked = this.#blocked.filter(({ fault }) => fault === 'blocked')
    let writers = 0
    for (const { name, mounted, running } of hosts) {
      if (mounted === null || running === null) continue
      const before = mounted.data
      mounted.data = { before, count: before.count + 1, atMs: nowMs, version: running }
      if (running === project?.move?.backup?.version && project.move.step !== 'starting')
        demand(running === project.current, 'the restored version runs on the old data')
      if (this.#vouched.has(mounted)) continue
      demand(++writers === 1, 'two hosts write')
      // The old holder may write until its guard kills it, provided that the new holder has not begun.
      if (this.#left.get(mounted)?.base === this.#expected) continue
      demand(before === this.#expected, `${name} runs on stale or empty data`)
      const isLater = before.version > running && before.atMs > this.#recordedAtMs
      demand(!isLater || this.#abandoned.has(before.version), 'a version runs on the data of a later one')
      if (project?.rollout && project.rollout.to === this.#restoredFor)
        demand(running === this.#restoredFor, 'the replaced version runs on the restored data')
      if (this.#restoredFor !== undefined && project?.move?.undoes?.of === this.#restoredFor)
        demand(
          running === this.#restoredFor || project.move.step === 'starting',
          'the replaced version runs before its data are back',
        )
      if (running === project?.move?.forVersion)
        demand(running === this.#restoredFor, 'a rollback starts before its restore')
      this.#expected = mounted.data
    }
  }

  changed(before: Project | null, by: 'user' | 'scheduler'): void {
    const { project, status, hosts } = this.#model
    if (before === null || project === null) {
      this.#restoredFor = undefined
      this.#abandoned.clear()
      return
    }
    const { move, rollout, standby, failed = [] } = project
    const facts = [
      project.wanted,
      standby?.state,
      standby?.writes,
      status && `shows ${status.state}`,
      move && `${move.kind ?? 'move'} ${move.step}`,
      rollout?.step,
    ]
    for (const fact of facts) if (fact) this.reached.add(fact)
    const outcome = project.outcomes.at(-1) === before.outcomes.at(-1) ? '' : project.outcomes.at(-1)?.text
    this.note(
      `  ${dataHolderOf(project)}>${standby?.node} epoch ${epochOf(project)}, ${facts.filter(Boolean).join(', ')}; ${outcome}`,
    )
    for (const number of rollout?.step === 'rolling-back' ? [rollout.to] : failed) this.#abandoned.add(number)
    if (standby?.state === 'armed' && before.standby?.state === 'unarmed')
      demand(standby.takeover === 'auto' && hosts.length > 2, 'a manual standby is armed')
    this.#judgeStart(before, project)
    if (by === 'scheduler' && move !== null && move.id !== before.move?.id) this.#begun(project, move)
    if (before.move?.backup && before.move.step !== 'starting') {
      if (move?.step === 'starting') this.#switchedToBackup(before, project, move)
      else demand(project.current === before.current, 'a restore changes the version without a switch')
    } else if (before.move !== null && epochOf(project) > epochOf(before))
      this.#switched(before, project, before.move)
    else if (before.move?.undoes?.replaced && before.move.step === 'stopping' && move?.step === 'starting')
      this.#expected = this.#replaced
    else if (before.move === null && before.homes.length > 0)
      demand(dataHolderOf(project) === dataHolderOf(before), 'the holder changes without a move')
  }

  /** A user says that a host is off, whatever epoch it has reached. */
  vouchFor({ keeper }: StandbyHost): void {
    for (const volume of keeper.poolOf(this.#model.record).live.values()) this.#vouched.add(volume)
  }

  /** Call it when a host has lost its disk. */
  forget(lost: StandbyHost): void {
    for (const [volume, { host }] of this.#left) if (host === lost) this.#left.delete(volume)
  }

  /** Checks that the old holders still have the writes that takeovers have left behind. */
  demandUnsentKept(): void {
    for (const [{ data }, { host, base }] of this.#left) {
      if (data === base) continue
      const kept = host.keeper.pools.values().flatMap((pool) => [...pool.unsent, ...pool.live.values()])
      demand(
        kept.some((each) => each.data === data),
        `${host.name} has dropped unsent writes`,
      )
      this.reached.add('unsent writes')
    }
  }

  /** Judges what becomes of a move whose target cannot start the project. */
  #judgeStart(before: Project, project: Project): void {
    const [old, { move, standby, outcomes, wanted }] = [before.move, project]
    const { hosts, cluster } = this.#model
    if (move?.id !== old?.id) this.#blocked = hosts.filter(({ fault }) => fault === 'blocked')
    if (move?.kind === 'switchover' && move.step === 'stopping' && !move.undoes && old?.step === 'preparing')
      demand(
        wanted !== 'running' || !this.#blocked.some(({ name }) => name === move.to) || this.#wasStopped,
        'a holder stops for a host that cannot start the project',
      )
    this.#wasStopped = move !== null && (wanted !== 'running' || (move.id === old?.id && this.#wasStopped))
    if (move?.undoes && move.id !== old?.id) {
      demand(old?.undoes === undefined, 'a return is undone')
      this.reached.add(
        `return of a ${typeof move.undoes.of === 'number' ? 'rollback' : old?.backup ? 'backup' : (move.kind ?? 'move')}`,
      )
    }
    if (standby?.state === 'armed' && before.standby?.state === 'unarmed')
      demand(this.#obstacleOn(standby.node) === null, 'an unfit standby is armed')
    if (old?.before === undefined || old.step !== 'starting' || move !== null) return
    const { result, text } = outcomes.findLast(({ of }) => of === old.id) ?? {}
    const areUp = [old.from, old.to].every((node) => statusOf(cluster, node) === 'up')
    demand(result !== 'failed' || !areUp || /no snapshot/.test(text ?? ''), 'a failed start does not go back')
  }

  #obstacleOn(node: string | null): string | null {
    const fitness = this.#model.cluster.reportsOf('shop').get(node ?? '')?.fitness
    return fitness?.version === this.#model.project?.current ? (fitness?.obstacle ?? null) : null
  }

  #begun({ standby, wanted, current, shared }: Project, { kind, from, to, undoes }: Move): void {
    const holder = this.#model.host(from)
    if (kind === 'switchover' && !undoes) {
      const { node, version } = standby?.failedStart ?? {}
      const isAwaited = shared?.some((item) => item.node === to) === true
      demand(holder.isCordoned || isAwaited, 'the project moves unasked')
      demand(node !== to || version !== current, 'a cordon repeats a switchover that has failed')
    }
    if (kind !== 'takeover') return
    demand(this.#obstacleOn(to) === null, 'an unfit standby takes over')
    demand(standby?.takeover === 'auto' && wanted === 'running', 'a takeover begins that nobody wants')
    demand(!holder.mayRun, 'a takeover begins while the holder has its lease')
    const isSound =
      holder.isConnected && holder.fault === null && this.#model.nowMs - holder.conditionSinceMs > 60_000
    demand(!isSound || this.reached.has('guardless'), 'a sound holder is taken over')
  }

  #switched(before: Project, project: Project, { kind, from, to, forVersion, undoes }: Move): void {
    const [source, target] = [this.#model.host(from), this.#model.host(to)]
    demand(
      kind !== 'switchover' || undoes !== undefined || target.shutdown === null,
      'the project moves to a host that shuts down',
    )
    if (kind === 'switchover' && source.shutdown !== null) this.reached.add('switchover at a shutdown')
    const base = target.keeper.poolOf(project).find(project.standby?.epochs.at(-1)?.base)?.data
    demand(base !== undefined, 'the new holder lacks the snapshot of its epoch')
    if (kind === 'takeover' || kind === 'forced-takeover') {
      const { live } = source.keeper.poolOf(before)
      const isVouched = source.isLeaseWaived || (kind === 'forced-takeover' && !source.isLeaseRequired)
      const volume = live.get(epochOf(before))
      if (volume !== undefined) this.#left.set(volume, { host: source, base })
      if (volume !== undefined && isVouched) this.#vouched.add(volume)
      const hasShutDown = source.keeper.shutDownEpoch === epochOf(before)
      if (kind === 'takeover' && hasShutDown && !isVouched) {
        demand(base === this.#expected, 'an orderly shutdown loses writes')
        this.reached.add('takeover after a shutdown')
      }
      if (kind === 'takeover' && !isVouched) this.#demandSmallLoss(base, source)
      demand(
        base !== NO_WRITES || this.#expected === NO_WRITES || this.reached.has('restore starting'),
        'a takeover begins with empty data',
      )
    } else if (kind === 'restore') {
      const pool = source.keeper.poolOf(before)
      const volume = from === to ? undefined : pool.live.get(epochOf(before))
      if (volume !== undefined) this.#left.set(volume, { host: source, base: { ...NO_WRITES } })
      const isKept = from !== to || pool.snapshots.some(({ data }) => data === this.#expected)
      demand(isKept, 'a restore drops the present data')
      if (undoes) demand(base === this.#replaced, 'a return brings other data than those from before')
      else this.#replaced = this.#expected
      if (forVersion !== undefined) this.#rolledBack(project, forVersion, base)
    } else demand(base === this.#expected, 'a planned move loses writes')
    this.#expected = base
  }

  #switchedToBackup(before: Project, project: Project, { id, from, to, backup }: Move): void {
    const source = this.#model.host(from)
    const pool = source.keeper.poolOf(before)
    const volume = pool.live.get(epochOf(before))
    demand(project.current === backup?.version, 'a restore switches without its version')
    this.#replaced = this.#expected
    this.#expected = this.#model.restored.get(id) ?? NO_WRITES
    this.reached.add(
      `backup ${backup.isSourceWrittenOff ? 'of a lost host' : from === to ? 'in place' : 'elsewhere'}`,
    )
    if (backup.isSourceWrittenOff)
      for (const each of [...pool.live.values(), ...source.keeper.volumes.values()]) this.#vouched.add(each)
    if (volume === undefined || epochOf(before) === 0) return
    if (from !== to) this.#left.set(volume, { host: source, base: { ...NO_WRITES } })
    else
      demand(
        pool.snapshots.some(({ data }) => data === volume.data),
        'a restore drops the present data',
      )
  }

  #demandSmallLoss(base: Writes, source: StandbyHost): void {
    const lost = writesAfter(base, this.#expected)
    demand(lost !== null, 'a takeover goes on with data that the project has left behind')
    demand(
      (lost[0]?.atMs ?? 0) - (lost.at(-1)?.atMs ?? 0) <= TAKEOVER_AGE_MS_MAX,
      'a takeover loses too much',
    )
    demand(!source.mayRun, 'a holder that is back loses the project')
  }

  #rolledBack({ versions }: Project, forVersion: number, base: Writes): void {
    const bundle = versions.find(({ number }) => number === forVersion)?.bundle
    const target = versions.findLast((each) => each.bundle === bundle && each.number < forVersion)?.number
    for (const { version, atMs } of writesAfter(NO_WRITES, base) ?? [])
      demand(
        atMs <= this.#recordedAtMs || this.#abandoned.has(version) || version <= (target ?? version),
        'a rollback restores the data of a later version',
      )
    this.#restoredFor = forVersion
    this.reached.add('rollback with data')
  }
}
