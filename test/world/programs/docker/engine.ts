import type { Host } from '../../kernel/host.ts'
import type { Process } from '../../kernel/process.ts'
import { fileError } from '../../kernel/system-error.ts'
import type { Container } from './container.ts'
import { ControlGroups } from './control-groups.ts'
import { Images } from './images.ts'
import { Networks } from './networks.ts'
import { type Labels, Refusal } from './requests.ts'
import { Volumes } from './volumes.ts'

export const ROOT = '/var/lib/docker'
const EVENTS_KEPT = 256

/** A line of `docker events`. */
export interface EngineEvent {
  readonly Type: 'container' | 'image' | 'network' | 'volume'
  readonly Action: string
  readonly Actor: { readonly ID: string; readonly Attributes: Labels }
  /** By the clock of the host. */
  readonly atMs: number
}

/**
 * What the engine of one host knows. The real one syncs each record before it answers, so the records here outlive every power cut.
 * The files of volumes and containers are on the disk.
 */
export class Engine {
  readonly host: Host
  readonly images = new Images(this)
  readonly volumes = new Volumes(this)
  readonly networks = new Networks(this)
  readonly groups: ControlGroups
  /** By id, the oldest first. */
  readonly containers = new Map<string, Container>()
  /** Since the daemon has started. */
  readonly events: EngineEvent[] = []
  /** They hear of each event until the daemon ends. */
  readonly listeners = new Set<(event: EngineEvent) => void>()
  /** They hear of each event for as long as the world lasts. */
  readonly observers = new Set<(event: EngineEvent) => void>()
  /** The process of `dockerd`, which may have ended. */
  daemon: Process | null = null
  isShuttingDown = false

  constructor(host: Host) {
    this.host = host
    this.groups = new ControlGroups(host)
  }

  /** Finds a container by its name, its id or the beginning of that. */
  find(name: string): Container | undefined {
    const all = [...this.containers.values()]
    const bare = name.replace(/^\//, '')
    return all.find((each) => each.name === bare) ?? all.find(({ id }) => id.startsWith(name))
  }

  /** @throws Refusal if there is none */
  container(name: string): Container {
    const found = this.find(name)
    if (found === undefined) throw new Refusal(404, `No such container: ${name}`)
    return found
  }

  /** The time as the API writes it. */
  now(): string {
    return timeText(this.host.wallMs())
  }

  /** Stands for the writing of a new record, whose sync makes all names on the disk durable. @throws Error if the disk is full */
  commit(): void {
    const root = this.host.makeFolder(ROOT)
    if (root.fileSystem.freeBytes === 0) throw fileError('ENOSPC', 'write', ROOT)
    root.fileSystem.sync(root)
  }

  /** Lets the daemon do something in a turn of its own. That waits while it hangs, and never happens if it is dead. */
  later(delayMs: number, run: () => unknown): void {
    this.daemon?.after(delayMs, () => Promise.try(run).catch((error) => this.host.world.fail(error)))
  }

  emit(Type: EngineEvent['Type'], Action: string, ID: string, Attributes: Labels = {}): void {
    const event = { Type, Action, Actor: { ID, Attributes }, atMs: this.host.wallMs() }
    if (this.events.push(event) > EVENTS_KEPT) this.events.shift()
    if (Type === 'container' && !Action.startsWith('exec_'))
      this.host.world.note(
        `${this.host.name} docker`,
        `${Action} ${Attributes.name} ${Attributes.exitCode ?? ''}`,
      )
    for (const hear of [...this.listeners, ...this.observers]) hear(event)
  }

  /** Emits an event of a container. */
  tell({ id, name, labels, config }: Container, action: string, details: Labels = {}): void {
    this.emit('container', action, id, { ...labels, ...details, image: config.Image, name })
  }

  /** Resolves once something holds that changes only with an event. */
  until(holds: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const look = (): unknown => holds() && this.listeners.delete(look) && resolve()
      this.listeners.add(look)
      look()
    })
  }
}

/** Writes a time with the nine decimals that the engine gives. */
export function timeText(ms: number): string {
  const nanoseconds = String(Math.floor((ms % 1000) * 1e6)).padStart(9, '0')
  return `${new Date(Math.floor(ms)).toISOString().slice(0, 19)}.${nanoseconds}Z`
}
