import type { TSchema } from 'typebox'

/** The kinds of the values in an object. Selectors are checked against it. */
export type FilterShape =
  | { readonly kind: 'string' | 'boolean' | 'number' }
  /** An absent value counts as the zero value, as in Go. */
  | { readonly kind: 'struct'; readonly fields: ReadonlyMap<string, FilterShape> }
  | { readonly kind: 'map' | 'list'; readonly element: FilterShape }

const NOTHING: FilterShape = { kind: 'struct', fields: new Map() }

interface JsonSchema {
  readonly type?: string
  readonly const?: unknown
  readonly anyOf?: readonly JsonSchema[]
  readonly items?: JsonSchema
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly patternProperties?: Readonly<Record<string, JsonSchema>>
}

/** The shape of what a schema describes. For a union it is the first kind that is not null. */
export function shapeOf(schema: TSchema): FilterShape {
  return read(schema as JsonSchema)
}

function read(schema: JsonSchema): FilterShape {
  if (schema.anyOf !== undefined) return read(schema.anyOf.find(({ type }) => type !== 'null') ?? {})
  const type = schema.type ?? typeof schema.const
  if (type === 'string' || type === 'boolean') return { kind: type }
  if (type === 'integer' || type === 'number') return { kind: 'number' }
  if (type === 'array') return { kind: 'list', element: read(schema.items ?? {}) }
  if (type !== 'object') return NOTHING
  const [values] = Object.values(schema.patternProperties ?? {})
  if (values !== undefined) return { kind: 'map', element: read(values) }
  return {
    kind: 'struct',
    fields: new Map(Object.entries(schema.properties ?? {}).map(([name, field]) => [name, read(field)])),
  }
}
