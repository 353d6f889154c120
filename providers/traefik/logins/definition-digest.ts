import { hash } from 'node:crypto'
import { isLabelOf } from './guard-definition.ts'

/** Returns a text that two sets of labels share if they define the object with this key alike. */
export function definitionDigest(
  project: string,
  key: string,
  labels: Iterable<readonly [string, string]>,
): string {
  const own = [...labels].flatMap(([label, value]) =>
    isLabelOf(key, label) ? `${label.toLowerCase()}=${value.trim()}` : [],
  )
  return hash('sha256', JSON.stringify([project, ...own.sort()]), 'base64url').slice(0, 22)
}
