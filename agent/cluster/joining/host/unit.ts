import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { promisify } from 'node:util'
import { refusal } from '../errors.ts'
import { SYSTEMD_RUNS, USUAL_FILE } from './installation.ts'

const NAME = 'constellation.service'

/** The systemd unit of the agent. */
export interface Unit {
  /** Whether it ran, or tried to, when it was found. */
  readonly wasActive: boolean
  /** Resolves when systemd has done it. @throws JoinError */
  run(verb: 'enable' | 'start' | 'restart' | 'stop'): Promise<void>
  /** The present value of a property, such as `User`. @throws JoinError */
  property(name: string): Promise<string>
  /** Makes systemd read the unit and its drop-ins again. @throws JoinError */
  reread(): Promise<void>
}

/** The unit that runs the agent with this configuration file; null without systemd, without the unit, or for another file. */
export async function findUnit(file: string): Promise<Unit | null> {
  if (file !== USUAL_FILE || !existsSync(SYSTEMD_RUNS)) return null
  const state = await systemctl('show', NAME, '--property=LoadState,ActiveState')
  if (state.includes('LoadState=not-found')) return null
  return {
    wasActive: /ActiveState=(activ|reloading)/.test(state),
    run: async (verb) => void (await systemctl(verb, NAME)),
    property: async (name) => (await systemctl('show', NAME, '--value', `--property=${name}`)).trim(),
    reread: async () => void (await systemctl('daemon-reload')),
  }
}

/** The unit, for a flag that cannot do without it. `otherwise`: what the operator can do by hand. @throws JoinError */
export function requireUnit(unit: Unit | null, flag: string, otherwise: string): Unit {
  if (unit !== null) return unit
  throw refusal(
    `${flag} needs the systemd unit of the package, which runs ${USUAL_FILE}. Without it, leave ${flag} out and ${otherwise}`,
  )
}

async function systemctl(verb: string, ...args: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)('systemctl', [verb, ...args])).stdout
  } catch (error) {
    const { stderr, message } = error as Error & { readonly stderr?: string }
    const [reason] = (stderr || message).split('\n')
    throw refusal(
      `"systemctl ${verb}${args.length > 0 ? ' constellation' : ''}" failed (${reason}). See "journalctl -u constellation", then repeat this command`,
    )
  }
}
