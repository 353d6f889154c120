import { fieldOf, scalarText } from '../../compose/values.ts'
import type { LoadedService } from './load.ts'
import { quoted, type Remarks } from './remark.ts'

/** For Compose each unit is 1,024 times the one before, whether it is written `m`, `mb` or `MiB`. */
const UNITS = ['', 'k', 'm', 'g', 't', 'p']

/** Returns the bytes of memory that all containers of a service reserve on one host; 0 if none. Refuses a value that is not a size. */
export function reservationOf({ tree, replicas }: LoadedService, remarks: Remarks): number {
  const fields = [
    fieldOf(tree, 'deploy', 'resources', 'reservations', 'memory'),
    fieldOf(tree, 'mem_reservation'),
  ]
  const sizes = fields.map((field) => {
    if (field === undefined || scalarText(field) === '') return 0
    const [, amount, unit = ''] =
      /^([\d.e+-]+) ?(?:([kmgtp])(?:i?b)?|b)?$/.exec(scalarText(field).toLowerCase()) ?? []
    const bytes = Math.floor(Number(amount) * 1024 ** UNITS.indexOf(unit)) * replicas
    if (Number.isSafeInteger(bytes)) return bytes
    remarks.refuse(
      field.where,
      `${quoted(field)} is not an amount of memory`,
      'write a size such as 512m or 2g',
    )
    return 0
  })
  return Math.max(0, ...sizes)
}
