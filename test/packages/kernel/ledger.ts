/* Looks at the project of compose.yaml, with commands that cost the emulator little. */
import { setTimeout as sleep } from 'node:timers/promises'
import { api } from '../../lab/contenders/constellation.ts'
import { PROJECTS_DIR } from '../../lab/lab.ts'
import { eventually } from '../../lab/scenes.ts'
import type { ShownStandby } from '../../lab/standby/application.ts'
import type { Host } from '../../real/hosts/host.ts'
import { EMULATED_MS_MAX, type Guest } from './guest.ts'

type Machine = Pick<Guest, 'must'>

/** Returns the writes that the project has acknowledged on a machine, and the signals that it has got. -1 is the boot before this one. */
export async function journalOf(
  machine: Machine,
  boot: 0 | -1,
): Promise<{ writes: string[]; signals: string[] }> {
  const lines = await machine.must(`journalctl -q -o cat -t ledger -b ${boot}`)
  return { writes: lines.match(/(?<=^wrote ).*/gm) ?? [], signals: lines.match(/^\w+ got .*/gm) ?? [] }
}

/** Returns those of these writes that the live data of a machine lack. @throws Error if there is no write to look for */
export async function missingOn(machine: Machine, writes: readonly string[]): Promise<string[]> {
  if (writes.length === 0) throw new Error('the project has acknowledged no write')
  const stored = await machine.must(
    `find ${PROJECTS_DIR}/.pools/*/btrfs/live/ -type f -name ledger -exec cat {} +`,
  )
  return writes.filter((write) => !stored.includes(write))
}

/** Waits until the project acknowledges another write on this machine, and returns that. */
export function nextWriteOn(machine: Machine): Promise<string> {
  return machine.must(`journalctl -q -o cat -t ledger -f -n 0 | sed -n '/^wrote /{s///p;q}'`)
}

/** Waits until `witness` shows this holder and state, and the standby has all that was written before this call. */
export function copied(witness: Host, holder: string, state: 'manual' | 'armed'): Promise<void> {
  const fromMs = performance.now()
  const look = async (): Promise<void> => {
    await sleep(3000)
    const waitedMs = performance.now() - fromMs
    const { standby } = await api<{ standby: ShownStandby }>(witness, 'projects/ledger')
    if (
      standby.holder !== holder ||
      standby.state !== state ||
      standby.ageMs === null ||
      standby.ageMs > waitedMs
    )
      throw new Error(JSON.stringify(standby))
  }
  return eventually(`the standby of ${holder} has a current copy`, look, EMULATED_MS_MAX)
}

/** Waits until `witness` shows that the project runs without its lease, and so would outlive the agent. */
export function disarmed(witness: Host): Promise<void> {
  const look = async (): Promise<void> => {
    await sleep(3000)
    const { copies } = await api<{ copies: { role: string; state: string; isGuarded: boolean }[] }>(
      witness,
      'projects/ledger',
    )
    if (!copies.some(({ role, state, isGuarded }) => role === 'copy' && state === 'ready' && !isGuarded))
      throw new Error(JSON.stringify(copies))
  }
  return eventually('the project is disarmed', look, EMULATED_MS_MAX)
}
