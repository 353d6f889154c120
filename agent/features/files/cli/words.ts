import { type Origin, type Revision, short } from '../../../../providers/sources/source.ts'
import { formatGoDuration } from '../../../../runtime/duration.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { counted } from '../../../findings/words.ts'

/** "git https://example.com/site.git at main, folder public". Its URL must be masked already. */
export function originText(origin: Origin | null): string {
  if (origin === null) return 'pushed'
  if (origin.kind === 's3')
    return origin.endpoint === null ? origin.url : `${origin.url} at ${origin.endpoint}`
  const folder = origin.path === null ? '' : `, folder ${origin.path}`
  if (origin.kind === 'http') return `download ${origin.url}${folder}`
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
