import type { AccountEntry } from '../../../../providers/projects/data/account/account.ts'
import { placeText } from '../../../../providers/projects/data/places.ts'
import { isGeneratedName } from '../../../../providers/projects/model/data-keys.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { lasting } from '../../../../runtime/words.ts'
import { paragraphs, renderTable, section } from '../../../cli/table.ts'
import type { DataAccount } from './answers.ts'
import { trashTable } from './trash-lines.ts'

/** Describes the account of a project for people. */
export function accountLines(account: DataAccount): readonly string[] {
  const { project, silent } = account
  const places = account.places.filter(({ state }) => state !== 'trash')
  const rows = places.map((each) => [
    each.id,
    each.node,
    each.state,
    sizeOf(each),
    each.at === null ? '-' : lasting(Math.max(0, Date.now() - Date.parse(each.at))),
    nameOf(each),
  ])
  const remarks = places.flatMap(({ id, state, usedBy, keptBecause }) => {
    if (state === 'replaced' || state === 'unsent')
      return keptBecause === null ? [] : `${id} is kept, since ${keptBecause}.`
    return usedBy.length === 0 ? [] : `${id} is also used by ${usedBy.join(' and ')}.`
  })
  const offer = places.some(isDisposable)
    ? [
        `To delete the replaced data that nothing needs: sudo constellation projects data ${project} --delete replaced`,
      ]
    : []
  return paragraphs([
    renderTable(
      ['ID', 'HOST', 'STATE', 'SIZE', 'AGE', 'PLACE'],
      rows,
      `no host that answers has data of ${project}${places.length < account.places.length ? ' outside of the trash' : ''}`,
    ),
    [...remarks, ...silentLines(silent), ...offer],
    trashTable(account),
  ])
}

/** Lists places under a label, each with its state and size, or with the reason that `why` gives. */
export function placeSection(
  label: string,
  places: readonly AccountEntry[],
  why: (entry: AccountEntry) => string | null = () => null,
): readonly string[] {
  return section(
    label,
    places.map((each) => [
      each.node,
      nameOf(each),
      why(each) ?? (each.bytes === null ? each.state : `${each.state}, ${sizeOf(each)}`),
    ]),
  )
}

export function silentLines(silent: readonly string[]): readonly string[] {
  return silent.map((node) => `${node} did not answer, or runs a release before 0.8.0, so it may have more.`)
}

/** Tells whether `--delete replaced` deletes a place. Unsent writes are deleted only by their id. */
export function isDisposable({ state, keptBecause }: AccountEntry): boolean {
  return state === 'replaced' && keptBecause === null
}

function nameOf({ place, key }: AccountEntry): string {
  if ('volume' in place && isGeneratedName(place.volume)) return placeText(place, key)
  if (!('pool' in place)) return 'volume' in place ? place.volume : place.path
  return place.snapshot === undefined ? `pool ${place.pool}` : `snapshot ${place.snapshot} in ${place.pool}`
}

function sizeOf({ bytes }: AccountEntry): string {
  return bytes === null ? '-' : sizeText(bytes)
}
