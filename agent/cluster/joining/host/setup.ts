import type { Installation } from './installation.ts'
import type { Unit } from './unit.ts'

/** What `init` and `join` work with. */
export interface Setup {
  readonly installation: Installation
  /** Null where the operator starts the agent. */
  readonly unit: Unit | null
  /** Prints lines for the operator. */
  readonly say: (...lines: readonly string[]) => void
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
