import { isDeepStrictEqual } from 'node:util'
import { type KeyRecord, SOURCES_PREFIX } from '../../../consensus/client.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { counted, listed } from '../../findings/words.ts'
import type { Target, Verdict } from './decision.ts'

/**
 * The records of sources replace those of the cluster, as do the projects that follow them. No snapshot holds their files, and
 * folders and projects follow at once, so the report names each source that changes, and each that may have to be pushed again.
 */
export function decideSources(records: readonly KeyRecord[], { view }: Target): Verdict {
  const [saved, present] = [sourcesIn(records), sourcesIn(view.kvList(SOURCES_PREFIX))]
  const named = (what: string, names: readonly string[]): readonly string[] =>
    names.length === 0 ? [] : [`${what}: ${listed(names.map((name) => JSON.stringify(name)))}`]
  const other = [...saved.keys()].filter((name) => !isDeepStrictEqual(saved.get(name), present.get(name)))
  const detail = [
    ...(saved.size === 0 ? [] : [`${counted(saved.size, 'source')}, without the files`]),
    ...named(
      'changed, also for the folders and projects that follow',
      other.filter((name) => present.has(name)),
    ),
    ...named(
      'push again unless a host still has the files',
      other.filter((name) => saved.get(name)?.origin === null),
    ),
    ...named(
      'dropped from this cluster',
      [...present.keys()].filter((name) => !saved.has(name)),
    ),
  ].join('; ')
  return { outcome: saved.size === 0 ? 'absent' : 'restored', detail, records }
}

/** What decides the files of each source, by name. */
function sourcesIn(records: readonly Pick<KeyRecord, 'key' | 'value'>[]) {
  return new Map(
    records.map(({ key, value }) => {
      const { origin, revisions } = fieldsOf(parseJson(Buffer.from(value).toString()))
      const { id } = fieldsOf(Array.isArray(revisions) ? revisions.at(-1) : null)
      return [key.slice(SOURCES_PREFIX.length), { origin, id }]
    }),
  )
}
