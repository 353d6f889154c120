import { argument } from '../../../../../runtime/words.ts'
import type { Finding } from '../../../../findings/finding.ts'

/** Puts names in the place of NAME and HOST, so that the commands of the remedy can be pasted. */
export function withNames(found: Finding, project: string): Finding {
  const remedy = found.remedy.replace(/(?<= )(NAME|HOST)(?=[ `])/g, (word) =>
    argument(word === 'NAME' ? project : (found.node ?? word), word),
  )
  return { ...found, remedy }
}
