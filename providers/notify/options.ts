import type { NotifySeverity } from './message.ts'

/** Everything that can be sent to. Nodes gossip their receivers by position, so a new one goes to the end. */
export const RECEIVERS = [
  'ntfy',
  'gotify',
  'slack',
  'discord',
  'telegram',
  'matrix',
  'email',
  'webhook',
  'relay',
  'heartbeat',
  'nats',
  'mqtt',
] as const

export type ReceiverName = (typeof RECEIVERS)[number]

/** The settings of one receiver. A text that it does not use is empty. Secrets are only named, by their files. */
export interface ReceiverOptions {
  readonly name: ReceiverName
  /** The least that it is told. */
  readonly severity: NotifySeverity
  readonly url: string
  readonly urlFile: string
  /** Holds the token, the password or the signing secrets. */
  readonly secretFile: string
  /** The chat, the room or the e-mail addresses. */
  readonly to: readonly string[]
  readonly from: string
  readonly user: string
}

/** Whether a receiver is a message broker, which gets both notices and events. */
export function isBroker(name: ReceiverName): name is 'nats' | 'mqtt' {
  return name === 'nats' || name === 'mqtt'
}

/** Whether a receiver gets the events of the relay. */
export function takesEvents({ name }: ReceiverOptions): boolean {
  return name === 'relay' || isBroker(name)
}

/** When people are told. */
export interface NotifyPolicy {
  readonly afterMs: number
  readonly hostAfterMs: number
  readonly endAfterMs: number
  /** Codes of findings that are never told. */
  readonly mute: readonly string[]
  /** `HH:MM-HH:MM`, or `off`. */
  readonly quietHours: string
  /** The worst that waits during the quiet hours. */
  readonly quietSeverity: NotifySeverity
  /** An IANA name, or `local`. */
  readonly timeZone: string
}

/** Which events the relay passes on. An empty list allows all. */
interface RelayOptions {
  readonly events: readonly string[]
  readonly nodes: readonly string[]
  readonly services: readonly string[]
  readonly batchMax: number
  readonly batchWaitMs: number
}

/** The section `notify`. Without receivers nothing runs. */
export interface NotifyOptions {
  readonly receivers: readonly ReceiverOptions[]
  readonly policy: NotifyPolicy
  readonly relay: RelayOptions
  readonly heartbeatMs: number
}

/** Whether a name fits a pattern, which may end with `*`. */
export function matches(pattern: string, name: string): boolean {
  return pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern
}
