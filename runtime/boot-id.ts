import { readFileSync } from 'node:fs'

/**
 * A text that differs for each boot of each host; null where there is none. The systemd unit hides /proc/sys from the agent, so it
 * passes the id in a variable.
 */
export function bootIdOf(env: Readonly<Record<string, string | undefined>>): string | null {
  try {
    return (env.BOOT_ID || readFileSync('/proc/sys/kernel/random/boot_id', 'latin1'))
      .trim()
      .replaceAll('-', '')
  } catch {
    return null
  }
}
