import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Fragment, Shell } from '../shell/fragments.ts'

/** Guards one freeze, and answers whether the helper has ended it in time. */
async function guard({ process, readLine }: Shell): Promise<boolean> {
  const thaws: (readonly [value: string, file: string])[] = []
  process.stdout.write('\n')
  for (let value = await readLine(); value; value = await readLine())
    thaws.push([value, (await readLine()) ?? ''])
  const seconds = await readLine()
  if (seconds === null) return false
  const limit = new AbortController()
  const late = sleep(Number(seconds) * 1000, null, { signal: limit.signal })
  if ((await Promise.race([readLine(), late]).finally(() => limit.abort())) !== null) return true
  // The group of a container that has ended is gone.
  for (const [value, file] of thaws) await Promise.try(writeFileSync, file, value).catch(() => {})
  return false
}

/** The script of `providers/pools/helper/watchdog.ts`. It leaves the helper's control group, so it outlives that container. */
export const WATCHDOG: Fragment = {
  code: /trap '' TERM PIPE\nline_within\(\) \{\n[\s\S]*\nwhile guard; do :; done\n[\s\S]*\ndone/,
  async run(shell) {
    shell.process.handlers.on('SIGTERM', () => {})
    shell.process.group?.release(shell.process)
    while (await guard(shell));
    return 0
  },
}
