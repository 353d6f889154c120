import { PassThrough } from 'node:stream'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import type { Stack } from '../../kernel/network.ts'
import type { Process } from '../../kernel/process.ts'
import type { ControlGroup } from './control-groups.ts'
import type { Config, HostConfig } from './definition.ts'
import { type Engine, ROOT } from './engine.ts'
import type { Health } from './health.ts'
import type { StoredImage } from './images.ts'
import type { MountPoint } from './mount-points.ts'
import type { ContainerMounts } from './mounts.ts'
import type { Attachment } from './networks.ts'
import { Output } from './output.ts'
import type { PublishedPorts } from './ports.ts'
import type { Labels } from './requests.ts'

const NEVER = '0001-01-01T00:00:00Z'

/** What the processes of a container share. */
export interface Sandbox {
  readonly mounts: ContainerMounts
  readonly stack: Stack
  readonly group: ControlGroup
}

/** The time from a start of a container until the engine has noticed its end. */
export interface Run extends Sandbox {
  readonly process: Process
  readonly ports: PublishedPorts
  /** Gives back its addresses, ports and volumes. */
  readonly undo: DisposableStack
  /** The restart policy does not apply to its end. */
  isLast: boolean
}

/** A container. Its status is what the engine believes, which lags behind its process. */
export class Container {
  readonly id: string
  readonly createdAt: string
  readonly image: StoredImage
  readonly config: Config
  readonly hostConfig: HostConfig
  readonly output: Output
  /** By the name of the network. */
  readonly attachments = new Map<string, Attachment>()
  name: string
  mountPoints: readonly MountPoint[] = []
  status: 'created' | 'running' | 'paused' | 'restarting' | 'exited' | 'dead' = 'created'
  run: Run | null = null
  health: Health | null = null
  exitCode = 0
  /** Why the last start has failed. */
  error = ''
  startedAt = NEVER
  finishedAt = NEVER
  restartCount = 0
  /** The last pause before a start by the restart policy. */
  backoffMs = 0
  isStoppedByHand = false
  isRemoving = false
  /** The share of a processor that it seems to use while it runs. */
  load = 0.01
  /** What attached clients have sent to the present or the next run. */
  input = new PassThrough()
  /** Calls wait here while it starts. */
  turns = new SerialQueue()

  constructor(engine: Engine, fields: Pick<Container, 'id' | 'name' | 'image' | 'config' | 'hostConfig'>) {
    this.id = fields.id
    this.name = fields.name
    this.image = fields.image
    this.config = fields.config
    this.hostConfig = fields.hostConfig
    this.createdAt = engine.now()
    this.output = new Output(engine, fields.config.Tty === true, fields.hostConfig.LogConfig?.Type !== 'none')
  }

  get labels(): Labels {
    return this.config.Labels ?? {}
  }

  /** It has the container's own files in `root`. */
  get folder(): string {
    return `${ROOT}/containers/${this.id}`
  }

  get argv(): string[] {
    return [...(this.config.Entrypoint ?? []), ...(this.config.Cmd ?? [])]
  }

  /** Its first process, for as long as that lives. */
  get process(): Process | null {
    return this.run?.process.ending === null ? this.run.process : null
  }

  get processes(): Process[] {
    return this.run?.group.processes ?? []
  }

  /** Whether its process lives, whatever the engine believes. */
  get isUp(): boolean {
    return this.process !== null
  }

  /** The field `Running` of the API. */
  get isRunning(): boolean {
    return ['running', 'paused', 'restarting'].includes(this.status)
  }

  get hasEverStarted(): boolean {
    return this.startedAt !== NEVER
  }
}
