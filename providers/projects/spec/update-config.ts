import { entriesOf, fieldOf, scalarText } from '../../compose/values.ts'
import type { LoadedService } from './load.ts'
import { quoted, type Remarks } from './remark.ts'

/** Returns the `deploy.update_config.parallelism` of a service, if it has one. Refuses a bad value, and notes the keys beside it. */
export function parallelismIn({ tree }: LoadedService, remarks: Remarks): number | undefined {
  const entries = entriesOf(fieldOf(tree, 'deploy') ?? tree, 'update_config')
  const other = entries.entries().find(([key]) => key !== 'parallelism')
  if (other !== undefined)
    remarks.note(other[1].where, 'deploy.update_config has no effect, except for its parallelism')
  const field = entries.get('parallelism')
  if (field === undefined) return undefined
  if (/^\d{1,9}$/.test(scalarText(field))) return Number(scalarText(field))
  remarks.refuse(
    field.where,
    `${quoted(field)} is not a number of copies`,
    'write a whole number, or 0 for no limit',
  )
  return undefined
}
