import { type Origin, type Revision, short } from '../../../../providers/sources/source.ts'
import { formatGoDuration } from '../../../../runtime/duration.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { counted, listed } from '../../../../runtime/words.ts'
import type { HostState } from '../api/answers.ts'

/** "git https://example.com/site.git at main, folder public". Its URL must be masked already. */
export function originText(origin: Origin | null): string {
  if (origin === null) return 'pushed'
  if (origin.kind === 's3')
    return origin.endpoint === null ? origin.url : `${origin.url} at ${origin.endpoint}`
  const folder = origin.path === null ? '' : `, folder ${origin.path}`
  if (origin.kind === 'http') return `download ${origin.url}${folder}`
  if (origin.kind === 'oci') return `${origin.url}${folder}`
  return `git ${origin.url}${origin.ref === null ? '' : ` at ${origin.ref}`}${folder}`
}

/** "fetched every 5m". */
export function scheduleText(everyMs: number | null): string {
  if (everyMs === null) return 'fetched on demand'
  return `fetched every ${formatGoDuration(everyMs)
    .replace(/(?<=m)0s$/, '')
    .replace(/(?<=h)0m$/, '')}`
}

/** "12 files, 3 MB, commit 81d0e77". */
export function contentText({ files, bytes, commit }: Revision): string {
  return `${counted(files, 'file')}, ${sizeText(bytes)}${commit === null ? '' : `, commit ${short(commit)}`}`
}

/** "n1: has no files", "n2 and n3: are down": one item for all hosts that say the same. */
export function hostTexts(hosts: readonly Pick<HostState, 'node' | 'text'>[]): readonly string[] {
  return [...Map.groupBy(hosts, ({ text }) => text)].map(([text, same]) => {
    const said =
      same.length === 1
        ? text
        : text.replace(/^(is|has|does|runs|keeps)\b/, (verb) => PLURAL[verb] ?? verb.slice(0, -1))
    return `${listed(same.map(({ node }) => node))}: ${said}`
  })
}

const PLURAL: Readonly<Record<string, string>> = { is: 'are', has: 'have', does: 'do' }
