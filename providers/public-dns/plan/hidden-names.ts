import type { StandingRecord } from '../writer.ts'
import type { Problem, Wish } from './desired.ts'
import { ancestry } from './names.ts'
import { isAddress } from './planner.ts'

/**
 * The names that lose the address of a wildcard because a service asks for a name below them. They then exist without records,
 * and a wildcard answers only for names that do not exist (RFC 4592 §2.2.2).
 * @param records the whole zone
 */
export function hiddenNames(wishes: readonly Wish[], records: readonly StandingRecord[]): readonly Problem[] {
  const answering = records.filter((record) => isAddress(record) || record.type === 'CNAME')
  const served = new Set([...wishes, ...answering].map(({ name }) => name))
  const hidden = new Map<string, string>()
  for (const wish of wishes.filter(({ source }) => source.startsWith('service'))) {
    const above = ancestry(wish.name).slice(1)
    for (const [i, name] of above.slice(0, -1).entries()) {
      const wildcard = `*.${above[i + 1]}`
      if (!served.has(name) && served.has(wildcard))
        hidden.set(name, `${wish.name} hides this name from ${wildcard}; add it to a label constellation.dns`)
    }
  }
  return [...hidden].map(([name, message]) => ({ name, message }))
}
