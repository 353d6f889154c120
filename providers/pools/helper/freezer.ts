/* The files of control groups are read and written synchronously, so that a thaw never waits behind a slow disk in the thread pool. */

import { hash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { rmdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { readOrEmpty } from '../../../runtime/read.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { start } from '../../helpers/inside/programs.ts'
import { HELPER_PATHS } from '../../helpers/mounts.ts'
import { DISCARDED, PoolError } from '../errors.ts'
import { type FreezeTarget, SLICE_NAME } from '../protocol.ts'

/** The thaw begins this long before the limit of a pause. */
const THAW_MS = 100
/** Where the helper sees the control groups of the host. */
export const GROUPS = join(HELPER_PATHS.host, 'sys/fs/cgroup')
const CONTAINER_ID = '[0-9a-f]{64}'
/** Version 2 comes first, because a process that it has frozen can still be killed. */
const VERSIONS = [
  {
    controller: '',
    file: 'cgroup.freeze',
    frozen: '1',
    thawed: '0',
    status: 'cgroup.events',
    busy: 'frozen 0',
  },
  {
    controller: 'freezer',
    file: 'freezer.state',
    frozen: 'FROZEN',
    thawed: 'THAWED',
    status: 'freezer.state',
    busy: 'FREEZING',
  },
] as const
/** The hierarchies through which the engine pauses or kills the processes of a container. */
const ENGINE_CONTROLLERS = ['', 'freezer', 'devices', 'name=systemd']
/**
 * Joins the control groups before `--`, and reads a number of seconds. Unless it reads another line in that time, it writes each
 * following value to the file after it. Its input ends at once if the helper dies.
 */
const WATCHDOG = `trap '' TERM PIPE
while [ "$1" != -- ]; do echo 0 >"$1/cgroup.procs" || exit; shift; done; shift
echo ready
read -r seconds && [ -n "$seconds" ] || exit 0
timeout "$seconds" sh -c 'read -r line' && exit
while [ $# -gt 0 ]; do echo "$1" >"$2"; shift 2; done`

type Freezer = (typeof VERSIONS)[number] & { readonly folder: string }

/** A container may write to two pools, and their snapshots must not thaw it for each other. */
const freezes = new SerialQueue()

export function canFreeze(): boolean {
  return freezerOf(process.pid, CONTAINER_ID) !== null
}

/**
 * Runs `work` while the containers are frozen, and returns the milliseconds of that pause. Containers that have ended, or that
 * somebody else has frozen, are left alone.
 * @throws PoolError if the containers had to be thawed before the work was done
 */
export async function whileFrozen(
  targets: readonly FreezeTarget[],
  limitMs: number,
  work: () => Promise<unknown>,
): Promise<number> {
  if (targets.length === 0) return work().then(() => 0)
  return freezes.run(async () => {
    const candidates = targets.flatMap(({ pid, id }) => freezerOf(pid, id) ?? []).filter(isThawed)
    await using watchdog = await startWatchdog(candidates)
    // This is earlier than the start of the watchdog's time.
    const deadline = performance.now() + limitMs - THAW_MS
    const checkTime = (): void => {
      if (performance.now() < deadline) return
      throw new PoolError(
        'POOL_DISCARDED',
        `${DISCARDED}, because it would have paused the containers for over ${limitMs / 1000} s; the disk or the CPU may be overloaded`,
      )
    }
    await watchdog.arm(limitMs - THAW_MS)
    checkTime()
    const freezers = candidates.filter(isThawed)
    const thaw = (): void => {
      for (const freezer of freezers.splice(0)) set(freezer, freezer.thawed)
    }
    const frozenAt = performance.now()
    const timer = setTimeout(thaw, deadline - frozenAt + 5)
    try {
      // Version 1 may miss a process that forks, until it is asked again.
      for (let busy = freezers; busy.length > 0; busy = freezers.filter(isFreezing)) {
        for (const freezer of busy) set(freezer, freezer.frozen)
        await sleep(1)
      }
      checkTime()
      await work()
      checkTime()
      if (freezers.some(isThawed))
        throw new PoolError('POOL_DISCARDED', `${DISCARDED}, because another program has thawed a container`)
      return Math.round(performance.now() - frozenAt)
    } finally {
      clearTimeout(timer)
      thaw()
    }
  })
}

/** Starts a process that thaws if the helper hangs, is paused or is killed. For that it runs in a control group beside the helper's. */
async function startWatchdog(
  freezers: readonly Freezer[],
): Promise<AsyncDisposable & { arm(ms: number): Promise<void> }> {
  const groups = ENGINE_CONTROLLERS.flatMap(
    (controller) => groupOf(process.pid, CONTAINER_ID, controller) ?? [],
  ).map((own) =>
    join(dirname(own), `constellation-thaw-${hash('sha256', process.argv[3] ?? '').slice(0, 8)}`),
  )
  for (const group of groups) mkdirSync(group, { recursive: true })
  const thaws = freezers.flatMap(({ folder, file, thawed }) => [thawed, join(folder, file)])
  const { stdin, stdout, ended } = start(['sh', '-c', WATCHDOG, 'watchdog', ...groups, '--', ...thaws])
  await Promise.race([once(stdout, 'data'), ended])
  return {
    arm: (ms) =>
      new Promise((resolve, reject) =>
        stdin.write(`${ms / 1000}\n`, (error) => (error ? reject(error) : resolve())),
      ),
    async [Symbol.asyncDispose]() {
      stdin.end('\n')
      await ended.catch(() => {})
      await Promise.allSettled(groups.map((group) => rmdir(group)))
    },
  }
}

/** Returns the control group of the container whose id matches `id`; null if the process is not in one, as after its end. */
function groupOf(pid: number, id: string, controller: string): string | null {
  // The process may have moved to a group below that of its container.
  const path = new RegExp(`^\\d+:${controller}:(.*${id}[^/\\n]*)`, 'm').exec(
    readOrEmpty(`/proc/${pid}/cgroup`),
  )?.[1]
  if (path === undefined) return null
  const hierarchies = controller === '' ? ['', 'unified'] : [controller.replace('name=', '')]
  return hierarchies.map((name) => join(GROUPS, name, path)).find((folder) => existsSync(folder)) ?? null
}

function freezerOf(pid: number, id: string): Freezer | null {
  for (const version of VERSIONS) {
    const own = groupOf(pid, id, version.controller)
    if (own === null || !existsSync(join(own, version.file))) continue
    return { ...version, folder: SLICE_NAME.test(basename(dirname(own))) ? dirname(own) : own }
  }
  return null
}

function isThawed({ folder, file, thawed }: Freezer): boolean {
  return readOrEmpty(join(folder, file)).trim() === thawed
}

function isFreezing({ folder, status, busy }: Freezer): boolean {
  return readOrEmpty(join(folder, status)).includes(busy)
}

function set({ folder, file }: Freezer, value: string): void {
  try {
    writeFileSync(join(folder, file), value)
  } catch {
    // The container has ended. Any other failure leaves it thawed, which discards the snapshot.
  }
}
