import { hash } from 'node:crypto'
import { existsSync, globSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { until } from '../../until.ts'
import { runCommand } from '../command.ts'
import { tryLock, unlock } from '../exclusive.ts'

/** The hosts reach no mirror, so they already have libatomic1, which apt would fetch for our package. */
const PACKAGES = 'systemd,systemd-sysv,dbus,iproute2,curl,procps,sudo,libatomic1'
const CACHE = resolve(import.meta.dirname, '../../../node_modules/.cache')
const KEPT = join(CACHE, `debian-root-${hash('sha256', PACKAGES).slice(0, 8)}`)
const BUILD_MS_MAX = 240_000

/**
 * The files of a minimal Debian with systemd, of this machine's release and from its apt sources. They are made once and
 * kept. `TEST_DEBIAN_ROOT` names another folder for them.
 * @throws Error with the output of mmdebstrap
 */
export async function debianRoot(): Promise<string> {
  const root = process.env.TEST_DEBIAN_ROOT ?? KEPT
  if (existsSync(root)) return root
  mkdirSync(dirname(root), { recursive: true })
  const lock = `${root}.lock`
  await until(() => tryLock(lock), { within: BUILD_MS_MAX, why: 'another test has made the files' })
  try {
    if (!existsSync(root)) await bootstrap(root)
  } finally {
    unlock(lock)
  }
  return root
}

async function bootstrap(root: string): Promise<void> {
  const work = mkdtempSync(`${root}-`)
  const release = await runCommand('sh', ['-c', '. /etc/os-release && printf %s "$VERSION_CODENAME"'])
  const download = await runCommand('apt-config', ['dump', '--no-empty', 'Acquire::http', 'Acquire::https'])
  const aptOptions = ['Acquire::Retries "5"', ...download.out.split('\n').filter(Boolean)]
  const made = await runCommand(
    'mmdebstrap',
    [
      ...['--variant=apt', `--include=${PACKAGES}`, '--dpkgopt=force-unsafe-io'],
      ...aptOptions.map((option) => `--aptopt=${option}`),
      ...[release.out, join(work, 'root')],
      ...globSync(['/etc/apt/sources.list', '/etc/apt/sources.list.d/debian.sources']),
    ],
    { timeoutMs: BUILD_MS_MAX },
  )
  // After a failure the folder stays, because /dev and /sys of this machine may still be mounted in it.
  if (made.code !== 0) throw new Error(`mmdebstrap failed in ${work}:\n${made.err.slice(-2000)}`)
  renameSync(join(work, 'root'), root)
  rmSync(work, { recursive: true })
}
