/** Whether a value has at least the fields of an example, with their types. The first item of a list stands for all. */
export function isLike(example: unknown, value: unknown): boolean {
  if (Array.isArray(example)) return Array.isArray(value) && value.every((item) => isLike(example[0], item))
  if (typeof value !== typeof example || value === null) return false
  if (typeof value !== 'object') return true
  return Object.entries(example as object).every(([name, field]) => isLike(field, Reflect.get(value, name)))
}

/** The value in these bytes, if they are JSON and `isLike` the example; else null. Fields of a later release stay in it. */
export function parseLike<T>(example: T, bytes: Uint8Array | string): T | null {
  try {
    const value: T = JSON.parse(Buffer.from(bytes).toString())
    return isLike(example, value) ? value : null
  } catch {
    return null
  }
}
