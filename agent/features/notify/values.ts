import { matches } from '../../../providers/notify/options.ts'
import { localTime } from '../../../runtime/local-time.ts'
import { suggest } from '../../../runtime/suggest.ts'
import { type ScalarKind, shaped, text } from '../../config/values.ts'
import { CLUSTER_EVENT_TYPES } from '../../telemetry/cluster-events/event-types.ts'

export const namePattern = shaped('names, which may end with *', /^([^*]+\*?|\*)$/)

export const quietHours = shaped(
  'off, or two different times such as 22:00-07:00',
  /^(off|((?:[01]\d|2[0-3]):[0-5]\d)-(?!\2)([01]\d|2[0-3]):[0-5]\d)$/,
)

export const timeZone = text('local, or a zone such as Europe/Berlin', (value) => {
  try {
    // Every command parses the default, and must not wait for Intl to load its zones.
    if (value !== 'local') localTime({ timeZone: value }, 0)
  } catch {
    throw new Error('is no time zone')
  }
  return value
})

/** One of these codes. */
export function findingCode(codes: readonly string[]): ScalarKind<string> {
  return text('codes of findings, such as two-hosts', (value) => {
    if (!codes.includes(value)) throw unknown('code of a finding', value, codes)
    return value
  })
}

export const eventPattern = text('types of events, which may end with *', (value) => {
  if (!CLUSTER_EVENT_TYPES.some((type) => matches(value, type)))
    throw unknown('type of event', value, CLUSTER_EVENT_TYPES)
  return value
})

function unknown(what: string, value: string, known: readonly string[]): Error {
  const near = suggest(value, known)
  return new Error(`is no ${what}${near === null ? '' : `; did you mean "${near}"?`}`)
}
