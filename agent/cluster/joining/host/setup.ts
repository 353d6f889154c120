import type { HostPort } from '../../../../discovery/host-port.ts'
import type { Installation } from './installation.ts'
import type { Unit } from './unit.ts'

/** The steps of the features, at the points where `init` and `join` call them. All throw JoinError. */
export interface SetupHooks {
  /** Checks the host as its files are now, and changes nothing. `isFounding`: its agent will create a cluster. */
  check(isFounding: boolean): Promise<void>
  /** Sees to the firewall, for a mesh that listens here. `prepare` does that too, which is too late for the dial-back of a member. */
  openPorts(mesh: HostPort): Promise<void>
  /** Does what must be done before the agent starts. */
  prepare(): Promise<void>
  /** Does the rest, after systemd has started the agent. */
  finish(): Promise<void>
}

/** What `init` and `join` work with. */
export interface Setup {
  readonly installation: Installation
  /** Null where the operator starts the agent. */
  readonly unit: Unit | null
  readonly steps?: SetupHooks
  /** Prints lines for the operator. */
  readonly say: (...lines: readonly string[]) => void
  /** Prints single changes. It is absent unless the operator wants to see each of them. */
  readonly detail?: Setup['say']
}

/** What an operator without the unit does next. */
export function startAdvice({ startCommand }: Installation): readonly string[] {
  return [
    'No systemd unit runs this configuration, so start the agent yourself (in a container: with the same volumes):',
    '',
    `  ${startCommand}`,
    '',
  ]
}
