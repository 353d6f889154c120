/** Properties that an element of any kind may have. */
interface Attributes {
  /** The element may be an empty object, `true` or `false`. Anywhere else an empty object rejects the whole document. */
  readonly allowEmpty?: true
  /** First Traefik release that knows the field. An older one rejects the whole document. */
  readonly since?: string
  /** The field exists in labels but not in the document, such as the port of a server. */
  readonly labelOnly?: true
}

/**
 * What a text becomes in HTTP. Traefik accepts any text, and then fails with each request or sends something else. `token`: the
 * name of a header or a method. `request`, `response`: the value of a header that a server or a client gets.
 */
export type HttpPart = 'token' | 'request' | 'response'

/** A value written as text in a label. `duration` is Go text or a number of seconds. */
export interface ScalarSchema extends Attributes {
  readonly kind: 'string' | 'bool' | 'int' | 'duration'
  readonly http?: HttpPart
}

/** A list. Labels may write its first element under the name `single` ("server" for "servers[0]"). */
export interface ListSchema extends Attributes {
  readonly kind: 'list'
  readonly of: SchemaNode
  readonly single?: string
}

/** Objects by names that the user chose. */
interface MapSchema extends Attributes {
  readonly kind: 'map'
  readonly of: SchemaNode
  /** The names are those of headers. */
  readonly ofHeaders?: true
}

/** A field of a struct under its canonical name. */
interface Field {
  readonly name: string
  readonly schema: SchemaNode
}

/** An object with known fields. Traefik ignores the case of their names, so `fields` has them in lower case. */
export interface StructSchema extends Attributes {
  readonly kind: 'struct'
  readonly fields: ReadonlyMap<string, Field>
}

/** Anything: the configuration of a plugin. */
interface AnySchema extends Attributes {
  readonly kind: 'any'
}

/** A node of the table that describes Traefik's dynamic configuration. */
export type SchemaNode = ScalarSchema | ListSchema | MapSchema | StructSchema | AnySchema

/** Text. */
export const str: ScalarSchema = { kind: 'string' }
/** A boolean as Go's ParseBool reads it. */
export const bool: ScalarSchema = { kind: 'bool' }
/** A whole number. */
export const int: ScalarSchema = { kind: 'int' }
/** A duration. */
export const duration: ScalarSchema = { kind: 'duration' }
/** Free form. */
export const any: AnySchema = { kind: 'any' }

/** The name of a header, or a method. */
export const token: ScalarSchema = { kind: 'string', http: 'token' }
/** The value of a header that a client gets. */
export const responseHeader: ScalarSchema = { kind: 'string', http: 'response' }

/** A list of `of`. */
export function list(of: SchemaNode, single?: string): ListSchema {
  return single === undefined ? { kind: 'list', of } : { kind: 'list', of, single }
}

/** A list of texts, separated by commas in labels. */
export const strs: ListSchema = list(str)

/** Values by name of the header. */
export function headersOf(http: 'request' | 'response'): MapSchema {
  return { kind: 'map', of: { kind: 'string', http }, ofHeaders: true }
}

/** A map from names to `of`. */
export function map(of: SchemaNode): MapSchema {
  return { kind: 'map', of }
}

/** A struct with these fields. */
export function struct(fields: Readonly<Record<string, SchemaNode>>): StructSchema {
  return {
    kind: 'struct',
    fields: new Map(Object.entries(fields).map(([name, schema]) => [name.toLowerCase(), { name, schema }])),
  }
}

/** The same element, which may be empty. */
export function orEmpty<S extends SchemaNode>(schema: S): S {
  return { ...schema, allowEmpty: true }
}

/** The same element, unknown to releases before `release`. */
export function since<S extends SchemaNode>(release: string, schema: S): S {
  return { ...schema, since: release }
}

/** The same element, for labels only. */
export function labelOnly<S extends SchemaNode>(schema: S): S {
  return { ...schema, labelOnly: true }
}

/** True if Traefik `release` ("3.4") lacks an element of `schema`. */
export function isTooNew(schema: SchemaNode, release: string): boolean {
  return schema.since !== undefined && isOlder(release, schema.since)
}

/** True if Traefik `release` came before `other`. "3.6" counts as "3.6.0". */
export function isOlder(release: string, other: string): boolean {
  return releaseNumber(release) < releaseNumber(other)
}

function releaseNumber(release: string): number {
  const [major = '0', minor = '0', patch = '0'] = release.split('.')
  return (Number(major) * 1000 + Number(minor)) * 10_000 + Number(patch)
}
