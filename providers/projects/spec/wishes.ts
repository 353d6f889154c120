import { suggest } from '../../../runtime/suggest.ts'
import type { Tree } from '../../compose/tree.ts'
import { fieldOf, itemsOf, plain, scalarText } from '../../compose/values.ts'
import { parseCopies, parseHosts } from '../model/placement-text.ts'
import type { Placement } from '../model/project.ts'
import type { LoadedProject } from './load.ts'
import type { Remarks } from './remark.ts'
import { SCHEDULE_KEYS } from './schedules.ts'

/** What a user asks for the group of one service. Omitted fields keep their values. */
export interface ServiceWish extends Partial<Placement> {
  /** Whether the group has a standby, or the host for that. */
  readonly standby?: boolean | string
}

/** By the name of the service. */
export type ServiceWishes = Readonly<Record<string, ServiceWish>>

/** Returns a part of a wish, or a sentence that says what is wrong. */
type WishReader = (text: string) => ServiceWish | string

const READERS: ReadonlyMap<string, WishReader> = new Map<string, WishReader>([
  ['on', (text) => asField('on', parseHosts(text))],
  ['copies', (text) => asField('copies', parseCopies(text))],
  [
    'cpu',
    (text) =>
      /^[1-9]\d{0,4}%?$/.test(text)
        ? { cpu: Number.parseInt(text, 10) }
        : 'It must be a percentage of one core, such as 70.',
  ],
  ['once', (text) => asField('isOnce', parseSwitch(text))],
  ['failback', (text) => asField('failsBack', parseSwitch(text))],
  [
    'standby',
    (text) =>
      /^[\w.-]+$/.test(text)
        ? { standby: typeof parseSwitch(text) === 'boolean' ? parseSwitch(text) : text }
        : 'It must be true, false or the name of a host.',
  ],
])

/** Reads `x-constellation.services`. It leaves out the services that a profile has turned off. */
export function declaredWishes({ project, services }: LoadedProject, remarks: Remarks): ServiceWishes {
  const mapping = (tree: Tree | undefined, example: string): readonly (readonly [string, Tree])[] => {
    if (tree?.kind === 'map') return [...tree.entries]
    if (tree !== undefined && plain(tree) !== null)
      remarks.refuse(tree.where, 'this is no mapping', `write it like "${example}"`)
    return []
  }
  const unknown = (what: string, name: string, { where }: Tree, known: readonly string[]): void => {
    const better = suggest(name, known)
    remarks.refuse(
      where,
      `there is no ${what} "${name}"`,
      better === null ? `there are ${known.join(', ')}` : `did you mean "${better}"?`,
    )
  }
  const wishes = new Map<string, ServiceWish>()
  for (const [service, entry] of mapping(
    fieldOf(project.root, 'x-constellation', 'services'),
    'services: {web: {copies: 3}}',
  )) {
    if (!project.services.has(service)) unknown('service', service, entry, [...project.services.keys()])
    for (const [key, value] of mapping(entry, `${service}: {copies: 3}`)) {
      if (SCHEDULE_KEYS.includes(key)) continue
      const part = READERS.get(key)?.(
        value.kind === 'list' ? itemsOf(value).map(scalarText).join() : scalarText(value),
      )
      if (part === undefined) unknown('option', key, value, [...READERS.keys(), ...SCHEDULE_KEYS])
      else if (typeof part === 'string')
        remarks.refuse(
          value.where,
          `"${key}" of "${service}" is wrong`,
          part.replace(/^./, (first) => first.toLowerCase()).replace(/\.$/, ''),
        )
      else if (services.has(service)) wishes.set(service, { ...wishes.get(service), ...part })
    }
  }
  return Object.fromEntries(wishes)
}

function asField<Field extends keyof Placement>(
  field: Field,
  parsed: Placement[Field] | string,
): ServiceWish | string {
  return typeof parsed === 'string' ? parsed : { [field]: parsed }
}

function parseSwitch(text: string): boolean | string {
  return /^(true|yes)$/i.test(text) || (!/^(false|no)$/i.test(text) && 'It must be true or false.')
}
