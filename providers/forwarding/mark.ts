import { join } from 'node:path'

/** Returns the path of the file that exists while the kernel may have rules for forwarded ports. A crashed agent leaves it behind. */
export function markIn(folder: string): string {
  return join(folder, 'forwarding-rules')
}
