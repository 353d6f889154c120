import type { Config, Setting } from './types.ts'
import type { ListKind, MapKind, ScalarKind, ValueKind } from './values.ts'

/** Settings that belong together, by their dotted paths in the YAML file. */
export type Section<From = Config> = Readonly<Record<string, Setting<ValueKind, From>>>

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
export function settingsOf<Part, From = Config>(
  partOf: (from: From) => Part | null,
  shared: Pick<Setting, 'class' | 'reloadable'> = {},
): <Kind extends ValueKind>(
  kind: Kind,
  shown: string,
  doc: string,
  read: (part: Part) => unknown,
) => Setting<Kind, From> {
  return (kind, shown, doc, read) => ({
    ...shared,
    kind,
    default: shown,
    doc,
    read(from) {
      const part = partOf(from)
      return part === null ? null : (read(part) ?? null)
    },
  })
}
