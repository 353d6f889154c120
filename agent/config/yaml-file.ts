import { isMap, isScalar, isSeq, type LineCounter, type ParsedNode } from 'yaml'
import { missingSpace } from '../../runtime/documents/slips.ts'
import { parseYaml, YamlError, type YamlText } from '../../runtime/documents/yaml.ts'
import { suggest } from '../../runtime/suggest.ts'
import { ConfigError, type ConfigProblem, quoteValue } from './errors.ts'
import { keysOf } from './schema.ts'
import type { FoundValue, KnownSetting, Schema } from './types.ts'
import type { ListKind, MapKind, ScalarKind } from './values.ts'

/** The settings of a file, and everything that is wrong with it. */
interface FileSettings {
  readonly found: ReadonlyMap<string, FoundValue>
  readonly problems: readonly ConfigProblem[]
}

/**
 * Reads the settings of a YAML 1.2 file from its text. Every bad key and value becomes a problem with its line.
 * @throws ConfigError `CFG_SYNTAX` when the text is not YAML; there is no point in judging half a file.
 */
export function readSettings(schema: Schema, file: string, content: string): FileSettings {
  const { documents, lines } = parse(file, content)
  const [document, second] = documents
  if (second !== undefined) {
    const line = lines.linePos(second.range[0]).line
    throw notYaml(file, line, 'a second document begins here; a configuration is one, without "---" inside')
  }
  if (document === undefined) return { found: new Map(), problems: [] }
  const reader = new SettingsReader(schema, file, lines)
  if (document.contents !== null) reader.readSection('', document.contents)
  return reader
}

/** The documents of a text. @throws ConfigError `CFG_SYNTAX` */
export function parse(file: string, content: string): YamlText {
  try {
    // The reader finds duplicate keys itself, as it can say where the first one is.
    return parseYaml(content, { uniqueKeys: false })
  } catch (error) {
    if (error instanceof YamlError) throw notYaml(file, error.line, error.message)
    throw error
  }
}

function notYaml(file: string, line: number, what: string): ConfigError {
  return new ConfigError('CFG_SYNTAX', [{ where: `${file}:${line}`, key: null, what, allowed: null }])
}

/** Walks through a parsed file, section by section, and collects settings and problems. */
class SettingsReader implements FileSettings {
  readonly found = new Map<string, FoundValue>()
  readonly problems: ConfigProblem[] = []
  readonly #schema: Schema
  readonly #file: string
  readonly #lines: LineCounter

  constructor(schema: Schema, file: string, lines: LineCounter) {
    this.#schema = schema
    this.#file = file
    this.#lines = lines
  }

  readSection(section: string, node: ParsedNode): void {
    const allowed = keysOf(this.#schema, section)
    if (!hasValue(node)) return
    if (!isMap(node)) {
      const name = section === '' ? null : section
      const slip = isScalar(node) ? slipIn(String(node.value), allowed) : null
      const what = slip ?? `${describe(node)} is not a mapping of settings`
      this.#problem(node, name, what, allowed.join(', '))
      return
    }
    const firstLine = new Map<string, number>()
    for (const pair of node.items) {
      const keyNode = pair.key as ParsedNode
      const key = isScalar(keyNode) ? String(keyNode.value) : ''
      const fullPath = section === '' ? key : `${section}.${key}`
      const previous = firstLine.get(key)
      if (previous !== undefined) {
        this.#problem(keyNode, fullPath, `given twice; the first one is on line ${previous}`, null)
        continue
      }
      firstLine.set(key, this.#lines.linePos(keyNode.range?.[0] ?? 0).line)
      if (allowed.includes(key)) this.#readEntry(fullPath, keyNode, pair.value)
      else this.#problem(keyNode, fullPath, unknownKey(this.#schema, key, allowed), allowed.join(', '))
    }
  }

  /** Reads one key, which may be a setting, a section, or both. */
  #readEntry(fullPath: string, keyNode: ParsedNode, valueNode: ParsedNode | null): void {
    const isSection = keysOf(this.#schema, fullPath).length > 0
    const setting = this.#schema.settings.get(fullPath)
    if (setting !== undefined) {
      // A provider is a switch and a section: `traefik: false`, or `traefik: { … }`, which switches it on.
      if (isSection && (!hasValue(valueNode) || isMap(valueNode)))
        this.found.set(fullPath, { value: true, where: this.#where(keyNode) })
      else this.#readSetting(setting, keyNode, valueNode)
    }
    if (isSection && hasValue(valueNode) && (isMap(valueNode) || setting === undefined))
      this.readSection(fullPath, valueNode)
  }

  #readSetting({ path, kind }: KnownSetting, keyNode: ParsedNode, node: ParsedNode | null): void {
    const before = this.problems.length
    let value: unknown
    if (kind.shape === 'scalar') value = this.#scalar(path, kind, keyNode, node)
    else if (!hasValue(node)) return
    else if (kind.shape === 'list') value = this.#list(path, kind, node)
    else value = this.#mapping(path, kind, node)
    if (this.problems.length === before) this.found.set(path, { value, where: this.#where(keyNode) })
  }

  #scalar<T>(key: string, kind: ScalarKind<T>, keyNode: ParsedNode, node: ParsedNode | null): T | undefined {
    const { allowed } = kind
    if (!hasValue(node)) {
      this.#problem(keyNode, key, 'has no value', allowed)
      return undefined
    }
    if (!isScalar(node)) {
      this.#problem(node, key, `${describe(node)} is not a single value`, allowed)
      return undefined
    }
    return this.#read(key, kind, node, node.value, node.source ?? '')
  }

  #read<T>(
    key: string,
    kind: ScalarKind<T>,
    node: ParsedNode,
    value: unknown,
    source: string,
  ): T | undefined {
    try {
      return kind.fromYaml(value, source)
    } catch (error) {
      // The source shows 0x10 or 1e3 as it was written, not as YAML understood it.
      const shown = typeof value === 'string' ? quoteValue(value) : quoteSource(source)
      this.#problem(node, key, `${shown} ${(error as Error).message}`, kind.allowed)
      return undefined
    }
  }

  #list<T>(key: string, kind: ListKind<T>, node: ParsedNode): (T | undefined)[] {
    // As in the environment, commas may separate the items: none holds a comma.
    if (isScalar(node)) {
      return String(node.source ?? node.value)
        .split(',')
        .map((item) => this.#read(key, kind.item, node, item.trim(), item.trim()))
    }
    if (!isSeq(node)) {
      this.#problem(node, key, `${describe(node)} is not a list`, kind.allowed)
      return []
    }
    return node.items.map((item) => this.#scalar(key, kind.item, item, item))
  }

  #mapping<T>(key: string, kind: MapKind<T>, node: ParsedNode): Record<string, T | undefined> {
    if (!isMap(node)) {
      this.#problem(node, key, `${describe(node)} is not a mapping`, kind.allowed)
      return {}
    }
    if (node.items.length > kind.entriesMax) {
      this.#problem(node, key, `has ${node.items.length} entries`, kind.allowed)
      return {}
    }
    const entries = new Map<string, T | undefined>()
    for (const pair of node.items) {
      const keyNode = pair.key as ParsedNode
      const name = this.#scalar(key, kind.key, keyNode, keyNode)
      if (name === undefined) continue
      if (entries.has(name)) this.#problem(keyNode, `${key}.${name}`, 'given twice', null)
      entries.set(name, this.#scalar(`${key}.${name}`, kind.value, keyNode, pair.value))
    }
    return Object.fromEntries(entries)
  }

  #where(node: ParsedNode | null): string {
    return `${this.#file}:${Math.max(1, this.#lines.linePos(node?.range?.[0] ?? 0).line)}`
  }

  #problem(node: ParsedNode | null, key: string | null, what: string, allowed: string | null): void {
    this.problems.push({ where: this.#where(node), key, what, allowed })
  }
}

/** False for `key:` without a value, and for `key: null`. */
function hasValue(node: ParsedNode | null): node is ParsedNode {
  return node !== null && !(isScalar(node) && node.value === null)
}

/** Why the text is no `key: value`, if it begins with one of these keys. */
function slipIn(text: string, allowed: readonly string[]): string | null {
  return allowed.some((key) => text.startsWith(key)) ? missingSpace(text) : null
}

function unknownKey({ settings }: Schema, key: string, allowed: readonly string[]): string {
  const slip = slipIn(key, allowed)
  if (slip !== null) return slip
  const near = suggest(key, allowed)
  if (near !== null) return `unknown key; did you mean "${near}"?`
  // A key that exists, one section up or down: `join:` at the top, `http.data_dir`.
  const elsewhere = settings.keys().find((path) => path.split('.').at(-1) === key)
  return elsewhere === undefined ? 'unknown key' : `unknown key; did you mean "${elsewhere}"?`
}

function describe(node: ParsedNode): string {
  if (isMap(node)) return 'a mapping'
  if (isSeq(node)) return 'a list'
  return isScalar(node) ? quoteValue(node.value) : 'an alias'
}

function quoteSource(source: string): string {
  return source.length > 80 ? `${source.slice(0, 76)}…` : source
}
