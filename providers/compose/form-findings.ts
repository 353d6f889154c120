import { parseGoDuration } from '../../runtime/duration.ts'
import { suggest } from '../../runtime/suggest.ts'
import type { ComposeFinding } from './finding.ts'
import type { Tree } from './tree.ts'
import { durationText, entriesOf, scalarText } from './values.ts'

interface Found extends Omit<ComposeFinding, 'service'> {
  readonly code?: 'unknown-key'
  /** Replaces a message that quotes a value, for readers who must not see the values of variables. */
  readonly discreet?: string
}

/** The keys that decide what is published. Compose keeps gaining others, so only a key that is nearly one of these is reported. */
const SERVICE_KEYS = [
  'labels',
  'label_file',
  'ports',
  'expose',
  'networks',
  'network_mode',
  'container_name',
  'healthcheck',
  'extends',
  'deploy',
  'profiles',
]
const HEALTH_KEYS = ['test', 'interval', 'timeout', 'retries', 'disable']
const LISTS = ['ports', 'expose', 'profiles', 'networks']

/** Mistakes in how a service is written. Without a word about them, a part of it would be missing or changed in silence. */
export function formFindings(
  service: string,
  tree: Tree & { readonly kind: 'map' },
): readonly ComposeFinding[] {
  return formMistakes(tree).map(({ severity, where, message }) => ({ severity, where, message, service }))
}

/** Returns the same mistakes as `formFindings`, with the details by which a deploy selects and words them. */
export function formMistakes(tree: Tree & { readonly kind: 'map' }): readonly Found[] {
  return [
    ...misspelt(tree.entries, SERVICE_KEYS),
    ...noLists(tree.entries),
    ...ofHealthCheck(tree.entries.get('healthcheck')),
    ...ofLabels(entriesOf(tree, 'labels')),
  ]
}

function* misspelt(entries: ReadonlyMap<string, Tree>, known: readonly string[]): Iterable<Found> {
  for (const [key, { where }] of entries) {
    const better = known.includes(key) || key.startsWith('x-') ? null : suggest(key, known)
    if (better !== null)
      yield {
        ...error(where, `unknown key ${JSON.stringify(key)}; did you mean "${better}"?`),
        code: 'unknown-key',
      }
  }
}

function* noLists(entries: ReadonlyMap<string, Tree>): Iterable<Found> {
  for (const key of LISTS) {
    const tree = entries.get(key)
    if (tree === undefined || (tree.kind === 'map' ? key === 'networks' : scalarText(tree) === '')) continue
    yield error(
      tree.where,
      `Compose takes ${key} only as a list: put each item on a line that begins with "- "`,
    )
  }
}

function* ofHealthCheck(health: Tree | undefined): Iterable<Found> {
  if (health === undefined || (health.kind === 'scalar' && health.value === null)) return
  if (health.kind !== 'map') {
    yield error(health.where, 'healthcheck must be a mapping, with the command under test')
    return
  }
  yield* misspelt(health.entries, HEALTH_KEYS)
  for (const [key, tree] of health.entries) {
    const text = scalarText(tree)
    if (text === '') continue
    if (key === 'retries' && !/^\d+$/.test(text))
      yield error(tree.where, 'healthcheck.retries must be a whole number')
    if ((key === 'interval' || key === 'timeout') && !isDuration(durationText(tree))) {
      const hint = isDuration(`${text}s`) ? `has no unit; write ${text}s` : 'is not a duration such as 30s'
      const discreet = `healthcheck.${key} is no duration such as 30s`
      yield { ...error(tree.where, `healthcheck.${key}: ${JSON.stringify(text)} ${hint}`), discreet }
    }
  }
}

function* ofLabels(labels: ReadonlyMap<string, Tree>): Iterable<Found> {
  for (const [label, tree] of labels) {
    if (tree.kind !== 'scalar') {
      yield error(
        tree.where,
        `the label ${label} must be text: write "name=value" in a list, name: "value" in a mapping`,
      )
    } else if (tree.typed !== undefined) {
      const message = `Compose reads the label ${label} as a number, so the container may not get ${tree.typed}: write "${tree.typed}"`
      yield { severity: 'warning', where: tree.where, message }
    }
  }
}

function isDuration(text: string): boolean {
  try {
    return parseGoDuration(text) >= 0
  } catch {
    return false
  }
}

function error(where: string, message: string): Found {
  return { severity: 'error', where, message }
}
