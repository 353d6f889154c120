import { isObject, type Json, type JsonObject, newObject } from '../syntax/json.ts'
import { KnownObjects } from '../syntax/known-objects.ts'
import { type DecodeIssue, type DecodeOptions, decodeDocument } from '../syntax/strict-decoder.ts'

/** An object that was removed because Traefik would have rejected the whole document because of it. */
export interface Quarantined {
  /** "section.kind.name", or a shorter path if the fault lies higher up. */
  readonly key: string
  readonly issue: DecodeIssue
}

/**
 * The last gate. Removes every object that the strict decoder refuses, and every section that becomes empty by that, until
 * the decoder accepts the rest. Otherwise one bad object would freeze the configuration of every service.
 */
export function gate(
  document: JsonObject,
  options: DecodeOptions = {},
  objects: KnownObjects = new KnownObjects(),
): { readonly document: JsonObject; readonly quarantined: readonly Quarantined[] } {
  const quarantined: Quarantined[] = []
  let current = prune(document)
  for (;;) {
    const rest = unknown(current, objects)
    const { errors } = decodeDocument(rest, options)
    if (errors.length === 0) {
      forEachObject(rest, (object) => objects.accept(object))
      return { document: current, quarantined }
    }
    const bad = new Map(errors.map((issue) => [JSON.stringify(issue.path.slice(0, 3)), issue]))
    // The given document must not change.
    if (quarantined.length === 0)
      current = mapKinds(current, (objects) => Object.assign(newObject(), objects))
    for (const issue of bad.values()) {
      const path = issue.path.slice(0, 3)
      quarantined.push({ key: path.join('.'), issue })
      remove(current, path)
    }
    current = prune(current)
  }
}

/** The part of the document that the decoder has not accepted before. */
function unknown(document: JsonObject, known: KnownObjects): JsonObject {
  return prune(
    mapKinds(document, (objects) => {
      const rest = newObject()
      for (const name in objects) {
        const object = objects[name] as Json
        if (!isObject(object) || !known.isAccepted(object)) rest[name] = object
      }
      return rest
    }),
  )
}

/** A copy of the document in which the objects of each kind are replaced. Anything but sections and kinds is kept. */
function mapKinds(document: JsonObject, map: (objects: JsonObject) => JsonObject): JsonObject {
  const result = newObject()
  for (const [section, kinds] of Object.entries(document)) {
    result[section] = kinds
    if (!isObject(kinds)) continue
    const copy = newObject()
    result[section] = copy
    for (const [kind, objects] of Object.entries(kinds)) {
      copy[kind] = isObject(objects) ? map(objects) : objects
    }
  }
  return result
}

function forEachObject(document: JsonObject, visit: (object: JsonObject) => void): void {
  for (const kinds of Object.values(document)) {
    for (const objects of Object.values(isObject(kinds) ? kinds : {})) {
      for (const object of Object.values(isObject(objects) ? objects : {}))
        if (isObject(object)) visit(object)
    }
  }
}

/** Removes empty sections and kinds, which Traefik rejects. */
function prune(document: JsonObject): JsonObject {
  const result = newObject()
  for (const [section, kinds] of Object.entries(document)) {
    if (!isObject(kinds)) {
      result[section] = kinds
      continue
    }
    const kept = newObject()
    for (const [kind, objects] of Object.entries(kinds)) {
      if (!isObject(objects) || !isEmpty(objects)) kept[kind] = objects
    }
    if (!isEmpty(kept)) result[section] = kept
  }
  return result
}

function isEmpty(object: JsonObject): boolean {
  for (const _ in object) return false
  return true
}

function remove(document: JsonObject, path: readonly string[]): void {
  const [section = '', kind, name] = path
  const kinds = document[section]
  if (kind === undefined || !isObject(kinds)) {
    delete document[section]
    return
  }
  const objects = kinds[kind]
  if (name === undefined || !isObject(objects)) delete kinds[kind]
  else delete objects[name]
}
