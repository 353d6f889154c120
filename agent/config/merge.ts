import { isDeepStrictEqual } from 'node:util'
import {
  type Document,
  isAlias,
  isCollection,
  isMap,
  isNode,
  isScalar,
  type Node,
  parseDocument,
  Scalar,
  visit,
  YAMLMap,
} from 'yaml'
import { ConfigError } from './errors.ts'
import { keysOf } from './schema.ts'
import type { Schema } from './types.ts'
import { parse } from './yaml-file.ts'

/** A YAML text, and what messages call it. */
interface Source {
  readonly name: string
  readonly text: string
}

/**
 * The text of a configuration with the settings of `patch`, and the names of those that differed. Sections are joined, a setting
 * is replaced as a whole, and null removes it. Comments stay. The result is not checked.
 * @throws ConfigError `CFG_SYNTAX`
 */
export function merged(
  schema: Schema,
  file: Source,
  patch: Source,
): { readonly text: string; readonly changed: readonly string[] } {
  const document = documentOf(file)
  const changed: string[] = []
  document.contents = asMap(document.contents)
  mergeSection(asMap(document.contents), asMap(inBlockStyle(documentOf(patch)).contents), '')
  return { text: changed.length === 0 ? file.text : document.toString({ lineWidth: 0 }), changed }

  function mergeSection(section: YAMLMap, wanted: YAMLMap, prefix: string): void {
    for (const { key, value } of wanted.items) {
      const name = String(key)
      const path = prefix + name
      const present = section.get(name, true)
      const isSection = keysOf(schema, path).length > 0
      // A provider is both: a switch, and a section that turns it on.
      const isSetting = schema.settings.has(path)
      if (isEmpty(value)) {
        if ((isSetting || !isSection) && section.delete(name)) changed.push(path)
      } else if (isSection && isMap(present) && String(value) === 'true' && isSetting) continue
      else if (isSection && isMap(value)) {
        const before = changed.length
        const inner = asMap(present)
        mergeSection(inner, value, `${path}.`)
        const isOff = !section.has(name) || String(present) === 'false'
        if (isOff && isSetting && value.items.length === 0) changed.push(path)
        if (changed.length > before) section.set(name, inner)
      } else if (!isSame(present, value)) {
        if (isNode(present) && isNode(value)) value.comment ??= present.comment ?? null
        section.set(name, value)
        changed.push(path)
      }
    }
  }
}

/** A section that is missing or holds only comments becomes a map with these comments. */
export function asMap(node: unknown): YAMLMap {
  if (isMap(node)) return node
  const map = new YAMLMap()
  if (isScalar(node)) map.commentBefore = [node.commentBefore, node.comment].filter(Boolean).join('\n')
  return map
}

function documentOf({ name, text }: Source): Document {
  const [first, second] = parse(name, text).documents
  if (second === undefined && (isEmpty(first?.contents) || isMap(first?.contents))) return parseDocument(text)
  const what = 'this is not one mapping of settings'
  throw new ConfigError('CFG_SYNTAX', [{ where: name, key: null, what, allowed: null }])
}

/** JSON would otherwise bring its braces and quoted keys into the file, and an alias might come without its anchor. */
function inBlockStyle(document: Document): Document {
  visit(document, (place, node) => {
    if (isAlias(node)) return node.resolve(document)?.clone() as Node | undefined
    if (isCollection(node)) node.flow = false
    else if (place === 'key' && isScalar(node)) node.type = Scalar.PLAIN
    return undefined
  })
  return document
}

function isEmpty(node: unknown): boolean {
  return !isNode(node) || (isScalar(node) && node.value === null)
}

/** Text such as 1.10 stays as it was typed, so it differs from 1.1. */
function isSame(a: unknown, b: unknown): boolean {
  if (isScalar(a) && isScalar(b)) return a.source === b.source
  return isNode(a) && isNode(b) && isDeepStrictEqual(a.toJSON(), b.toJSON())
}
