import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Finished, runCommand } from '../command.ts'
import { unavailable } from '../docker/own-namespace.ts'
import { executable } from '../executable.ts'
import { HOST_SETUPS } from './host.ts'
import { NETWORK_SETUPS } from './network.ts'
import { SERVICE_SETUPS } from './services.ts'

export const SETUPS = { ...NETWORK_SETUPS, ...HOST_SETUPS, ...SERVICE_SETUPS }

/** $1 is a folder on a disk, $2 the executable. Changes to /etc go to memory, and nothing outlives the first process. */
const PREPARE = `mount -t tmpfs -o mode=755 none /run; mkdir /run/bin /run/upper /run/work; touch /run/bin/constellation
mount --bind "$2" /run/bin/constellation; mount --bind "$1" /srv
mount -t overlay none -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work /etc
shift 2; exec "$@"`

/** Why this machine cannot make the set-up; null if it can. */
export function setupUnavailable(name: string): string | null {
  return unavailable(['nft', 'curl', ...(SETUPS[name]?.needs ?? [])])
}

/** Makes one set-up in namespaces of its own. The code is 0 if `doctor` said what it must. */
export function trial(name: string): Promise<Finished> {
  return inNamespaces(join(import.meta.dirname, 'inside.ts'), name)
}

/** Runs a script as the first process of the namespaces that a `Lab` needs. */
export async function inNamespaces(script: string, argument: string): Promise<Finished> {
  const program = await executable()
  // /tmp may be in memory, which is a finding.
  const folder = mkdtempSync('/var/tmp/constellation-lab-')
  chmodSync(folder, 0o755)
  const namespaces = ['--net', '--mount', '--pid', '--kill-child', '--mount-proc']
  const command = [process.execPath, script, argument]
  const env = { PATH: `/run/bin:${process.env.PATH}:/usr/sbin:/sbin`, TMPDIR: '/srv' }
  try {
    return await runCommand(
      'unshare',
      [...namespaces, 'sh', '-ec', PREPARE, 'sh', folder, program, ...command],
      { env, timeoutMs: 300_000 },
    )
  } finally {
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  }
}
