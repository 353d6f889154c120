import { isDeepStrictEqual } from 'node:util'
import { type KeyRecord, SOURCES_PREFIX } from '../../../consensus/client.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { counted } from '../../../runtime/words.ts'
import { named, type PartOutcome, quoted, type RestoreTarget } from './decision.ts'
import type { Readable } from './secrets.ts'

/** The names of the secrets with which these sources log in to their origins. */
export function secretsOfSources(records: readonly KeyRecord[]): readonly string[] {
  return [...sourcesIn(records).values()].flatMap(({ origin }) => secretOf(origin) ?? [])
}

/**
 * The records of sources replace those of the cluster, as do the projects that follow them. No snapshot holds their files, and
 * folders and projects follow at once, so the report names each source that changes, and each that may have to be pushed again.
 * @param kept the sources that stay as they are, because a project that stays needs them
 */
export function decideSources(
  part: readonly KeyRecord[],
  { view, choices: { hasPushedFiles } }: RestoreTarget,
  kept: ReadonlySet<string>,
  readable: Readable,
): PartOutcome {
  const own = view.kvList(SOURCES_PREFIX)
  const staying = own.filter(({ key }) => kept.has(key.slice(SOURCES_PREFIX.length)))
  const restored = part.filter(({ key }) => !staying.some((each) => each.key === key))
  const [saved, present] = [sourcesIn(restored), sourcesIn(own.filter((each) => !staying.includes(each)))]
  const other = [...saved.keys()].filter((name) => !isDeepStrictEqual(saved.get(name), present.get(name)))
  const detail = [
    ...(saved.size === 0
      ? []
      : [`${counted(saved.size, 'source')}, ${hasPushedFiles ? 'with the pushed' : 'without the'} files`]),
    ...named(
      'changed, also for the folders and projects that follow',
      other.filter((name) => present.has(name)),
    ),
    ...named(
      'push again unless a host still has the files',
      other.filter((name) => !hasPushedFiles && saved.get(name)?.origin === null),
    ),
    ...named(
      'dropped from this cluster',
      [...present.keys()].filter((name) => !saved.has(name)),
    ),
    ...named('not restored, like the projects that use them', [...sourcesIn(staying).keys()]),
  ].join('; ')
  const withoutSecret = [...saved].flatMap(([name, { origin }]) => {
    const secret = secretOf(origin)
    return secret === null || readable.secret(secret) ? [] : [name]
  })
  return {
    outcome: part.length === 0 ? 'absent' : saved.size === 0 ? 'kept' : 'restored',
    detail,
    records: [...restored, ...staying],
    warnings:
      withoutSecret.length === 0
        ? []
        : [
            `${quoted(withoutSecret)} cannot be fetched without the secret of the origin: run \`constellation secrets set\``,
          ],
  }
}

function secretOf(origin: unknown): string | null {
  const { secret } = fieldsOf(origin)
  return typeof secret === 'string' ? secret : null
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
