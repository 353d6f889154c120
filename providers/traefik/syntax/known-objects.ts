import { canonicalJson, isObject, type JsonObject } from './json.ts'
import { type References, referencesOf } from './references.ts'

interface Known {
  name: string
  /** `"name":{...}` */
  member: string | undefined
  accepted: boolean
  references: References | undefined
}

/**
 * Remembers facts about objects of the document that stay the same from one rendering to the next. The objects must not be
 * changed. An object is forgotten when nothing else refers to it any more. Valid for one release of Traefik.
 */
export class KnownObjects {
  readonly #known = new WeakMap<JsonObject, Known>()
  readonly #sorted = new Map<
    string,
    { readonly keys: readonly string[]; readonly sorted: readonly string[] }
  >()

  /** The text of a document, with the same bytes as `canonicalJson`. */
  documentJson(document: JsonObject): string {
    return join(Object.keys(document).sort(), (section) => {
      const kinds = document[section] ?? ''
      if (!isObject(kinds)) return `${canonicalJson(section)}:${canonicalJson(kinds)}`
      const text = join(Object.keys(kinds).sort(), (kind) => {
        const objects = kinds[kind] ?? ''
        if (!isObject(objects)) return `${canonicalJson(kind)}:${canonicalJson(objects)}`
        const names = this.#sortedKeys(`${section}.${kind}`, objects)
        return `${canonicalJson(kind)}:${join(names, (name) => this.#member(name, objects[name] ?? ''))}`
      })
      return `${canonicalJson(section)}:${text}`
    })
  }

  isAccepted(object: JsonObject): boolean {
    return this.#known.get(object)?.accepted === true
  }

  /** Notes that the strict decoder accepts the object. */
  accept(object: JsonObject): void {
    this.#of(object).accepted = true
  }

  /** What an object of this kind refers to. */
  references(kind: string, object: JsonObject): References {
    const known = this.#of(object)
    known.references ??= referencesOf(kind, object)
    return known.references
  }

  /** Works out the text and the references of an object before they are needed. */
  learn(kind: string, name: string, object: JsonObject): void {
    this.references(kind, object)
    this.#member(name, object)
  }

  #member(name: string, object: JsonObject[string]): string {
    if (!isObject(object)) return `${canonicalJson(name)}:${canonicalJson(object)}`
    const known = this.#of(object)
    if (known.member === undefined || known.name !== name) {
      known.name = name
      known.member = `${canonicalJson(name)}:${canonicalJson(object)}`
    }
    return known.member
  }

  /** The sorted keys. Comparing thousands of names with those of the last time is cheaper than sorting them again. */
  #sortedKeys(path: string, object: JsonObject): readonly string[] {
    const keys = Object.keys(object)
    const last = this.#sorted.get(path)
    if (
      last !== undefined &&
      last.keys.length === keys.length &&
      keys.every((key, at) => key === last.keys[at])
    )
      return last.sorted
    const sorted = keys.toSorted()
    this.#sorted.set(path, { keys, sorted })
    return sorted
  }

  #of(object: JsonObject): Known {
    const known = this.#known.get(object)
    if (known !== undefined) return known
    const made: Known = { name: '', member: undefined, accepted: false, references: undefined }
    this.#known.set(object, made)
    return made
  }
}

function join(keys: readonly string[], member: (key: string) => string): string {
  return `{${keys.map(member).join(',')}}`
}
