import { ACTIVITIES, type Activity, CONFLICTS } from '../../providers/projects/model/conflicts.ts'
import { table, withBlocks } from './tables.ts'

/** Writes the table of what may begin during what into a page. */
export function withConflicts(text: string): string {
  const activities = Object.keys(ACTIVITIES) as Activity[]
  const rows = Object.values(CONFLICTS).map(({ title, during, otherwise }) => [
    title,
    ...activities.map((each) => (during.includes(each) ? '**yes**' : otherwise)),
  ])
  return withBlocks(text, 'conflicts', () => table(['To begin', ...Object.values(ACTIVITIES)], rows))
}
