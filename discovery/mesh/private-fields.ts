import { MeshError } from './errors.ts'

/** What `typeof` must answer for each field. A name with dots is a field of a field. */
export type FieldTypes = Readonly<Record<string, 'boolean' | 'function' | 'number' | 'object' | 'string'>>

/**
 * Opens an object of a library beyond its public interface. The compiler cannot see such fields, so they are checked here.
 * docs/internals/adr/0012-private-fields-of-libp2p.md says where that is worth it.
 * @throws MeshError `MSH_LIBRARY`, which names the package and the field that is missing or of another type
 */
export function withPrivateFields<T>(packageName: string, owner: unknown, fields: FieldTypes): T {
  for (const [path, type] of Object.entries(fields)) {
    const value = path.split('.').reduce((outer, name) => Object(outer)[name], owner)
    if (typeof value === type && value !== null) continue
    throw new MeshError(
      'MSH_LIBRARY',
      `this version of ${packageName} lacks the private field ${path} (${type}), which the mesh needs: build with the version in package-lock.json`,
    )
  }
  return owner as T
}

/** Whether {@link withPrivateFields} threw this. */
export function isMissingField(error: unknown): error is MeshError {
  return error instanceof MeshError && error.code === 'MSH_LIBRARY'
}
