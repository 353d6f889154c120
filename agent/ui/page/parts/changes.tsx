import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Revision } from '../../../../providers/sources/source.ts'
import type { SourceDiff } from '../../../features/sources/api/answers.ts'
import { url } from '../data/api.ts'
import { useLoad } from '../data/load.ts'
import { pathText, short } from '../data/sources.ts'
import { counted, joined } from '../data/words.ts'
import { Await, Section, Table } from './layout.tsx'

const FIRST_ROWS = 20

/** The paths that differ between two revisions of a source. Until others are chosen, those are its last two. */
export function Changes({
  name,
  history,
}: {
  readonly name: string
  readonly history: readonly Revision[]
}): VNode {
  const [chosen, setChosen] = useState({ from: '', to: '' })
  const ids = history.map(({ id }) => id).toReversed()
  const to = ids.includes(chosen.to) ? chosen.to : (ids[0] ?? '')
  const from = ids.includes(chosen.from) ? chosen.from : ids[ids.indexOf(to) + 1]
  const loaded = useLoad<SourceDiff>(
    url`api/v1/files/${name}/diff?to=${to}` + (from ? url`&from=${from}` : ''),
  )
  const choice = (side: 'from' | 'to', value = '') => (
    <select
      aria-label={`Changes ${side}`}
      value={value}
      onChange={(event) => setChosen({ ...chosen, [side]: event.currentTarget.value })}
    >
      {value === '' && <option value="">no files</option>}
      {ids.map((id) => (
        <option key={id} value={id}>
          {short(id)}
        </option>
      ))}
    </select>
  )
  const choices = (
    <>
      from {choice('from', from)} to {choice('to', to)}
    </>
  )
  return (
    <Section title="Changes" note={choices}>
      <Await loaded={loaded}>{(diff) => <Paths {...diff} />}</Await>
    </Section>
  )
}

function Paths({ added, changed, removed, changes }: SourceDiff): VNode {
  const isCut = added + changed + removed > changes.length
  const counts = Object.entries({ added, changed, removed }).map(
    ([word, count]) => count > 0 && counted(count, word, word),
  )
  return (
    <>
      <p class="empty">
        {joined([...counts, isCut && `the first ${counted(changes.length, 'is', 'are')} listed`]) ||
          'No file differs.'}
      </p>
      {changes.length > 0 && (
        <Table kind="pairs" columns={['Path', 'Change']} rows={changes} first={FIRST_ROWS}>
          {({ path, change }) => (
            <tr key={path}>
              <th scope="row" class="mono">
                {pathText(path)}
              </th>
              <td class="end">{change}</td>
            </tr>
          )}
        </Table>
      )}
    </>
  )
}
