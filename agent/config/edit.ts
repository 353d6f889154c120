import { type Document, isMap, isNode, isScalar, type Node, parseDocument, type Tags, YAMLMap } from 'yaml'

/**
 * Parses a configuration that will be changed and written again. What YAML takes for a number is written as it was typed,
 * because a setting may read it as text: the clusters 0815 and 815 are two.
 */
export function editable(text: string): Document {
  // 007 and 7 are two keys. Those that really are given twice are found when the settings are read.
  return parseDocument(text, { uniqueKeys: false, customTags: (tags) => tags.map(asTyped) })
}

/** A section that is missing or holds only comments becomes a map with these comments. */
export function asMap(node: unknown): YAMLMap {
  if (isMap(node)) return node
  const map = new YAMLMap()
  if (isScalar(node)) map.commentBefore = joined(node.commentBefore, node.comment)
  return map
}

/** Takes a key out of a section, and leaves the comments above and beside it. False if it was not there. */
export function removeKey(section: YAMLMap, name: string): boolean {
  const at = section.items.findIndex(({ key }) => String(key) === name)
  const [pair] = at === -1 ? [] : section.items.splice(at, 1)
  if (pair === undefined) return false
  const nodes: readonly Node[] = [pair.key, pair.value].filter(isNode)
  const comments = nodes.flatMap(({ commentBefore, comment }) => [commentBefore, comment])
  const next = section.items[at]?.key
  if (isNode(next)) next.commentBefore = joined(...comments, next.commentBefore)
  else section.comment = joined(...comments, section.comment)
  return true
}

function joined(...comments: readonly (string | null | undefined)[]): string | null {
  return comments.filter(Boolean).join('\n') || null
}

function asTyped(tag: Tags[number]): Tags[number] {
  if (typeof tag === 'string' || tag.collection !== undefined || tag.stringify === undefined) return tag
  const { stringify } = tag
  return {
    ...tag,
    stringify: (node, ...rest) =>
      typeof node.value === 'number' && node.source !== undefined ? node.source : stringify(node, ...rest),
  }
}
