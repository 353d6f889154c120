import { entriesOf, fieldOf, scalarText } from '../../compose/values.ts'
import type { LoadedService } from './load.ts'
import { quoted, type Remarks } from './remark.ts'

/** Returns the `deploy.update_config.parallelism` of a service, if it has one. Refuses a bad value, and notes unused keys. */
export function parallelismIn({ tree }: LoadedService, remarks: Remarks): number | undefined {
  const entries = entriesOf(fieldOf(tree, 'deploy') ?? tree, 'update_config')
  const other = entries.entries().find(([key]) => key !== 'parallelism' && key !== 'failure_action')
  if (other !== undefined)
    remarks.note(
      other[1].where,
      'deploy.update_config has no effect, except for its parallelism and failure_action',
      '',
      { kind: 'ignored-key' },
    )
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

/** Tells whether `deploy.update_config.failure_action` of a service asks to keep a failing version, and notes how far that holds. */
export function skipsProbation({ tree }: LoadedService, remarks: Remarks): boolean {
  const field = entriesOf(fieldOf(tree, 'deploy') ?? tree, 'update_config').get('failure_action')
  if (field === undefined || scalarText(field) === 'rollback') return false
  const isKept = ['continue', 'pause'].includes(scalarText(field))
  remarks.note(
    field.where,
    isKept
      ? 'with this failure_action a crash after the update causes no rollback, but a failure during the update does'
      : 'failure_action has no effect unless it is continue, pause or rollback',
    '',
    { kind: 'failure-action' },
  )
  return isKept
}

/** Tells whether a service has one of the labels with which Watchtower gives it no newer image. Their values are Go's booleans. */
export function skipsAutoUpdate({ labels }: LoadedService): boolean {
  const textOf = (name: string): string => labels.get(`com.centurylinklabs.watchtower.${name}`)?.value ?? ''
  return (
    /^(false|f|0)$/i.test(textOf('enable')) ||
    ['monitor-only', 'no-pull'].some((name) => /^(true|t|1)$/i.test(textOf(name)))
  )
}
