import { listed } from '../../../runtime/words.ts'
import type { RebootLockState } from './reboot-lock.ts'

/** The line that tells the operator which services a reboot takes down; none if each has a copy elsewhere. */
export function outageWarning({ node, onlyCopies = [] }: RebootLockState): readonly string[] {
  if (onlyCopies.length === 0) return []
  const names = listed(onlyCopies.map((name) => `"${name}"`))
  const [has, it] = onlyCopies.length === 1 ? ['has', 'It'] : ['have', 'Each']
  return [
    `warning: ${names} ${has} no other running copy. ${it} serves until it stops, and is then down until ${node}, a standby or another host runs it again`,
  ]
}
