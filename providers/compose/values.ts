import { ComposeError } from './errors.ts'
import type { Tree } from './tree.ts'

/** Turns a list of `name=value` into the mapping it stands for. A name alone has the value null. */
export function named(tree: Tree): Tree {
  if (tree.kind !== 'list') return tree
  const entries = new Map<string, Tree>()
  for (const item of tree.items) {
    if (item.kind === 'map') {
      // `- name: value` is a mistake. It stays a mapping, so that it can be reported.
      for (const name of item.entries.keys()) entries.set(name, item)
      continue
    }
    const text = scalarText(item)
    const at = text.indexOf('=')
    const name = at < 0 ? text : text.slice(0, at)
    const written = item.kind === 'scalar' ? item.written?.slice(item.written.indexOf('=') + 1) : undefined
    const value = at < 0 ? null : text.slice(at + 1)
    entries.set(name, { kind: 'scalar', where: item.where, value, ...(written !== undefined && { written }) })
  }
  return { kind: 'map', where: tree.where, entries }
}

/** The entries of one key of a mapping; none if it is missing or empty. @throws ComposeError if it is not a mapping */
export function entriesOf(tree: Tree | null | undefined, key: string): ReadonlyMap<string, Tree> {
  const found = tree?.kind === 'map' ? tree.entries.get(key) : undefined
  if (found === undefined || (found.kind === 'scalar' && found.value === null)) return new Map()
  const list = named(found)
  if (list.kind !== 'map') throw new ComposeError(`${found.where}: ${key} is no mapping`)
  return list.entries
}

/** The text of a scalar; "" for anything else. */
export function scalarText(tree: Tree | undefined): string {
  return tree?.kind === 'scalar' && tree.value !== null ? String(tree.value) : ''
}

/** A scalar as it was typed: with the names of its variables, not their values. */
export function writtenText(tree: Tree | undefined): string {
  return (tree?.kind === 'scalar' ? tree.written : undefined) ?? scalarText(tree)
}

/** The value at the end of a way through mappings; undefined if there is none. */
export function fieldOf(tree: Tree | null | undefined, ...keys: readonly string[]): Tree | undefined {
  return keys.reduce((at, key) => (at?.kind === 'map' ? at.entries.get(key) : undefined), tree ?? undefined)
}

/** The items of a list, or the one value that stands for a list. */
export function itemsOf(tree: Tree | undefined): readonly Tree[] {
  if (tree === undefined || (tree.kind === 'scalar' && tree.value === null)) return []
  return tree.kind === 'list' ? tree.items : [tree]
}

/** A duration as Go reads it. Compose also knows days and weeks. */
export function durationText(tree: Tree | undefined): string {
  return scalarText(tree).replace(
    /(?<![\d.])([\d.]+)([dw])/g,
    (_, count, unit) => `${Number(count) * (unit === 'd' ? 24 : 168)}h`,
  )
}

/** A tree as plain values, without places. */
export function plain(tree: Tree): unknown {
  if (tree.kind === 'scalar') return tree.value
  if (tree.kind === 'list') return tree.items.map(plain)
  return Object.fromEntries([...tree.entries].map(([name, inner]) => [name, plain(inner)]))
}
