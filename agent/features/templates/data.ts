/** What the command and the agent tell each other. Templates see these objects as they are, so their fields are in Liquid's style. */

export const DATA_PATH = '/api/v1/templates/data'
export const SECRET_PATH = '/api/v1/secret-values'
/** Most things that one template reads. */
export const NEEDS_MAX = 10_000
/** Most bytes of JSON that one answer has. */
export const DATA_BYTES_MAX = 8 * 1024 * 1024
/** Longest name of something that a template reads. */
export const NAME_CHARS_MAX = 1024

export type Texts = Readonly<Record<string, string>>

/** One copy of a service, as the host of the agent reaches it. */
export interface Instance {
  readonly id: string
  readonly service: string
  readonly node: string
  /** It runs on the node of the agent. */
  readonly local: boolean
  /** An IP address or a host name; null if it has a `problem`. */
  readonly address: string | null
  /** `address` if that is an IP address without a zone. */
  readonly ip: string | null
  readonly port: number | null
  /** `ADDRESS:PORT`, with brackets for IPv6. */
  readonly endpoint: string | null
  /** The endpoints of the TCP ports of a container, by the port inside it. */
  readonly ports: Texts
  readonly status: string
  /** It should get traffic. */
  readonly healthy: boolean
  /** Why it cannot be reached. */
  readonly problem: string | null
  readonly weight: number
  readonly tags: readonly string[]
  readonly meta: Texts
  readonly labels: Texts
}

export interface TemplateService {
  readonly name: string
  readonly tags: readonly string[]
  readonly all_instances: readonly Instance[]
}

export interface TemplateNode {
  readonly name: string
  readonly address: string
  readonly alive: boolean
  readonly cordoned: boolean
  readonly local: boolean
  readonly meta: Texts
}

export interface TemplateKeyEntry {
  readonly key: string
  /** The key without the prefix that was asked for. */
  readonly name: string
  /** Null if it is not UTF-8. */
  readonly value: string | null
}

/** The value of each kind of need. */
export interface Values {
  readonly services: readonly TemplateService[]
  readonly service: TemplateService
  readonly nodes: readonly TemplateNode[]
  readonly this_node: TemplateNode | null
  readonly leases: readonly {
    readonly name: string
    readonly holder: string | null
    readonly local: boolean
  }[]
  readonly key: TemplateKeyEntry | null
  readonly prefix: readonly TemplateKeyEntry[]
  /** Never the value, but a text that changes with it. Null if this node has no such secret. */
  readonly secret: string | null
}

export type Kind = keyof Values
export const KINDS: readonly Kind[] = [
  'services',
  'service',
  'nodes',
  'this_node',
  'leases',
  'key',
  'prefix',
  'secret',
]

/** Something that a template reads. */
export interface TemplateDependency<K extends Kind = Kind> {
  readonly kind: K
  /** Of the service, key, prefix or secret; else empty. */
  readonly name: string
  /** Of what the caller has of it. */
  readonly digest?: string | undefined
}

/** All of what is needed, or why the caller gets none of it. */
export type Reading<K extends Kind = Kind> = { readonly value: Values[K] } | { readonly refused: string }

/** For each need in order: null if the caller has it already. All are of one moment. */
export type DataAnswer = readonly ({ readonly digest: string; readonly reading: Reading } | null)[]
