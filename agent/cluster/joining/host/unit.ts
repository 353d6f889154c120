import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { promisify } from 'node:util'
import { refusal } from '../errors.ts'
import { SYSTEMD_RUNS, USUAL_FILE } from './installation.ts'

/** The systemd unit of the agent. */
export interface Unit {
  /** Whether it ran, or tried to, when it was found. */
  readonly wasActive: boolean
  /** Resolves when systemd has done it. @throws JoinError */
  run(verb: 'enable' | 'start' | 'restart' | 'stop'): Promise<void>
}

/** The unit that runs the agent with this configuration file; null without systemd, without the unit, or for another file. */
export async function findUnit(file: string): Promise<Unit | null> {
  if (file !== USUAL_FILE || !existsSync(SYSTEMD_RUNS)) return null
  const state = await systemctl('show', '--property=LoadState,ActiveState')
  if (state.includes('LoadState=not-found')) return null
  return {
    wasActive: /ActiveState=(activ|reloading)/.test(state),
    run: async (verb) => void (await systemctl(verb)),
  }
}

async function systemctl(verb: string, ...flags: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)('systemctl', [verb, ...flags, 'constellation.service'])).stdout
  } catch (error) {
    const { stderr, message } = error as Error & { readonly stderr?: string }
    const [reason] = (stderr || message).split('\n')
    throw refusal(
      `"systemctl ${verb} constellation" failed (${reason}). See "journalctl -u constellation", then repeat this command`,
    )
  }
}
