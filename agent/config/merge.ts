import { isDeepStrictEqual } from 'node:util'
import {
  type Document,
  isAlias,
  isCollection,
  isMap,
  isNode,
  isScalar,
  isSeq,
  type Node,
  Scalar,
  visit,
  type YAMLMap,
} from 'yaml'
import { asMap, editable, removeKey } from './edit.ts'
import { ConfigError, type ConfigProblem } from './errors.ts'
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
 * @throws ConfigError `CFG_SYNTAX`; `CFG_INVALID` for null in the place of a section that has settings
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
        if (isSetting || !isSection) {
          if (removeKey(section, name)) changed.push(path)
        } else if (isScalar(value) && value.source !== '' && isMap(present) && present.items.length > 0) {
          // Tools such as Ansible write null for a section that was left empty, which must not cost a node its `cluster`.
          const names = present.items.map((each) => each.key).join(', ')
          const what = `null removes a setting, not a section; give it to each that should go: ${names}`
          throw new ConfigError('CFG_INVALID', [
            { where: placeOf(path, patch), key: path, what, allowed: null },
          ])
        }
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

/** A problem of the merged text, with its place in the patch or in the file. Nobody can look at the lines of that text. */
export function traced(
  problem: ConfigProblem,
  file: Source,
  patch: Source,
  changed: readonly string[],
): ConfigProblem {
  const { where, key } = problem
  if (key === null || !where?.startsWith(`${file.name}:`)) return problem
  const isChanged = changed.some((path) => `${key}.`.startsWith(`${path}.`))
  const found = (isChanged ? null : placeOf(key, file)) ?? placeOf(key, patch)
  return { ...problem, where: found ?? (isChanged ? patch.name : file.name) }
}

/** `NAME:LINE` of a dotted path; null if the text does not have it. */
function placeOf(path: string, { name, text }: Source): string | null {
  const { documents, lines } = parse(name, text)
  const offset = offsetIn(documents[0]?.contents, path)
  return offset === undefined ? null : `${name}:${lines.linePos(offset).line}`
}

function offsetIn(node: unknown, path: string): number | undefined {
  if (!isMap(node)) return undefined
  const exact = node.items.findLast(({ key }) => String(key) === path)?.key
  if (isNode(exact)) return exact.range?.[0]
  const outer = node.items.find(({ key }) => path.startsWith(`${key}.`))
  return outer && offsetIn(outer.value, path.slice(`${outer.key}.`.length))
}

function documentOf({ name, text }: Source): Document {
  const [first, second] = parse(name, text).documents
  if (second === undefined && (isEmpty(first?.contents) || isMap(first?.contents))) return editable(text)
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
  return isDeepStrictEqual(typed(a), typed(b))
}

function typed(node: unknown): unknown {
  if (isMap(node)) return new Map(node.items.map(({ key, value }) => [typed(key), typed(value)]))
  if (isSeq(node)) return node.items.map(typed)
  return isScalar(node) ? node.source : node
}
