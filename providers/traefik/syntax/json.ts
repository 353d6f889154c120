import { isObject as isAnyObject } from '../../../runtime/json.ts'

/** A JSON value without null. */
export type Json = string | number | boolean | readonly Json[] | JsonObject

/** A JSON object. Made by `newObject`, so that a key such as `__proto__` is a key like any other. */
export interface JsonObject {
  [key: string]: Json
}

/** An object without a prototype. */
export function newObject(): JsonObject {
  return Object.create(null) as JsonObject
}

/** True for an object that is not a list. */
export const isObject = isAnyObject as (value: unknown) => value is JsonObject

/** The object under `key`, created if it is missing. @throws TypeError if the value there is no object */
export function childObject(parent: JsonObject, key: string): JsonObject {
  const child = parent[key]
  if (child === undefined) {
    const made = newObject()
    parent[key] = made
    return made
  }
  if (!isObject(child)) throw new TypeError(`${key} is not an object`)
  return child
}

/** The object at the end of a path; an empty one if there is none. */
export function objectAt(root: Json | undefined, ...path: readonly string[]): JsonObject {
  let value = root
  for (const key of path) value = isObject(value) ? value[key] : undefined
  return isObject(value) ? value : newObject()
}

/** The texts in a value or a list that are not empty. */
export function textsOf(value: Json | undefined): readonly string[] {
  if (value === undefined) return []
  return (Array.isArray(value) ? value : [value]).filter((item) => typeof item === 'string' && item !== '')
}

/** True if both values have the same {@link canonicalJson}. */
export function sameJson(a: Json, b: Json): boolean {
  if (a === b) return true
  if (Array.isArray(a)) {
    return Array.isArray(b) && a.length === b.length && a.every((item, at) => sameJson(item, b[at] as Json))
  }
  if (!isObject(a) || !isObject(b)) return false
  const keys = Object.keys(a)
  if (keys.length !== Object.keys(b).length) return false
  return keys.every((key) => {
    const other = b[key]
    return other !== undefined && sameJson(a[key] as Json, other)
  })
}

/**
 * Compact JSON with sorted keys, so that equal values give equal bytes. Traefik reads the body as YAML, so characters that
 * JSON allows raw but a YAML reader refuses or folds are escaped: DEL, C1 controls, U+2028, U+2029, U+FEFF, U+FFFE, U+FFFF.
 */
export function canonicalJson(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`
  if (isObject(value)) {
    const members = Object.keys(value)
      .sort()
      .map((key) => `${text(key)}:${canonicalJson(value[key] ?? '')}`)
    return `{${members.join(',')}}`
  }
  return typeof value === 'string' ? text(value) : JSON.stringify(value)
}

function text(value: string): string {
  return JSON.stringify(value).replace(
    /[\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
