import type { Project } from '../../../../../providers/projects/model/project.ts'
import type { Sickness } from '../../../../../providers/projects/model/report.ts'
import { nextStage } from '../../../../../providers/projects/schedule/letting-go.ts'
import { demand } from './invariants.ts'
import type { StandbyModel } from './model.ts'
import type { StandbyHost } from './model-host.ts'
import { repair } from './trials.ts'

/** `stuck`: Docker hangs, and a process survives the kill. `blind`: Docker hangs, and the host cannot see the processes. */
export const ILLNESSES = ['hung', 'stuck', 'blind', 'stopped', 'read-only'] as const
type Illness = (typeof ILLNESSES)[number]

/** The failure of a host's Docker or disk. It follows `runner/sickness`, and takes the real decisions. */
export class ModelSickness {
  report: Sickness
  /** Whether the containers and the snapshots go on. */
  readonly isHang: boolean
  readonly #illness: Illness
  readonly #model: StandbyModel
  readonly #sinceMs: number
  #endedAtMs: number | null = null
  #sendingSinceMs = Infinity

  constructor(illness: Illness, model: StandbyModel) {
    this.#illness = illness
    this.#model = model
    this.#sinceMs = model.nowMs
    this.isHang = illness !== 'stopped' && illness !== 'read-only'
    this.report = { cause: illness === 'read-only' ? 'disk' : 'engine', stage: 'waiting', text: illness }
  }

  /** Whether gossip has learned that the host runs no projects. */
  get isWithdrawn(): boolean {
    return this.report.cause === 'engine' && this.#model.nowMs - this.#sinceMs >= (this.isHang ? 40_000 : 0)
  }

  /** Takes a step, and tells whether the containers end now. */
  step({ name, running }: StandbyHost, project: Project): boolean {
    const { nowMs, cluster, hosts } = this.#model
    if (this.report.stage === 'released') return false
    if (running === null) this.#endedAtMs ??= nowMs
    const quietMs = this.#endedAtMs === null ? null : nowMs - this.#endedAtMs
    const standby = hosts.find((each) => each.name === project.standby?.node)
    const hasSent =
      (standby?.keeper.poolOf(project).ageMs(project) ?? Infinity) < nowMs - this.#sendingSinceMs
    const processes = this.#illness === 'blind' ? 'unknown' : running === null ? 'none' : 'some'
    const facts = { node: name, sickMs: nowMs - this.#sinceMs, processes, quietMs, hasSent } as const
    const stage = nextStage(project, { ...this.report, ...facts }, cluster)
    if (stage === 'sending') this.#sendingSinceMs = Math.min(this.#sendingSinceMs, nowMs)
    this.report = { ...this.report, stage, ...(stage === 'released' && { quietMs: quietMs ?? 0 }) }
    this.#model.invariants.reached.add(`sick holder ${stage}`)
    return !this.isHang || (stage === 'stopping' && this.#illness !== 'stuck')
  }
}

/** The holder of an armed project is sick for some time, and then recovers. Without a `disturbance`, the outcome is certain. */
export function sicken(
  model: StandbyModel,
  illness: Illness,
  seconds: number,
  disturbance?: () => void,
): void {
  const { holder, project, status } = repair(model).pass(40)
  const volume = holder.mounted
  if (status?.state !== 'armed' || project?.move !== null || project.rollout !== null || volume === null)
    return
  Object.assign(holder, { sickness: new ModelSickness(illness, model), fault: 'sick' })
  model.pass(seconds / 3)
  disturbance?.()
  model.pass((2 * seconds) / 3)
  const hasMoved = model.holder !== holder
  if (disturbance === undefined) {
    const hasProof = illness !== 'stuck' && illness !== 'blind'
    demand(!hasMoved || seconds >= 30, 'a restart of Docker leads to a takeover')
    demand(
      !hasProof || seconds < 150 || (hasMoved && model.running !== ''),
      'a sick holder keeps the project',
    )
    const base = model.holder.keeper.poolOf(project).find(model.record.standby?.epochs.at(-1)?.base)
    demand(!hasMoved || illness !== 'hung' || base?.data === volume.data, 'a hang of Docker loses writes')
  }
  Object.assign(holder, { sickness: null, fault: null, conditionSinceMs: model.nowMs })
  model.pass(10)
}
