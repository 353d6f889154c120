import type { Config } from './types.ts'
import type { ListKind, MapKind, ScalarKind, ValueKind } from './values.ts'

/** Everything there is to say about one setting. */
export interface Setting<Kind extends ValueKind = ValueKind> {
  readonly kind: Kind
  /** The default as the documentation shows it. */
  readonly default: string
  /** Flag of `constellation agent`. */
  readonly flag?: string
  /** One sentence for the documentation. */
  readonly doc: string
  /**
   * `cluster`: it has to be equal on all nodes, and `constellation settings` can decide it. Every node stores such a value in
   * plain text, so it is never a secret, the path of one, or the place that one is sent to. `founding`: it counts only while the
   * cluster is made. Without a class it belongs to the node.
   */
  readonly class?: 'cluster' | 'founding'
  /** True if a running agent applies a change; otherwise it takes a restart. */
  readonly reloadable?: boolean
  /** The value in a finished configuration. */
  read(config: Config): unknown
}

/** Settings that belong together, by their dotted paths in the YAML file. */
export type Section = Readonly<Record<string, Setting>>

/** What a setting of this kind holds once it has been read. */
export type ValueOf<Kind> =
  Kind extends ScalarKind<infer Value>
    ? Value
    : Kind extends ListKind<infer Item>
      ? readonly Item[]
      : Kind extends MapKind<infer Entry>
        ? Readonly<Record<string, Entry>>
        : never

/** A short way to write the settings of one part of the configuration. While that part is off, they read as null. */
export function settingsOf<Part>(
  partOf: (config: Config) => Part | null,
  shared: Pick<Setting, 'class' | 'reloadable'> = {},
): <Kind extends ValueKind>(
  kind: Kind,
  shown: string,
  doc: string,
  read: (part: Part) => unknown,
) => Setting<Kind> {
  return (kind, shown, doc, read) => ({
    ...shared,
    kind,
    default: shown,
    doc,
    read(config) {
      const part = partOf(config)
      return part === null ? null : (read(part) ?? null)
    },
  })
}
