import type { ConfigProblem } from './errors.ts'
import type { Section } from './setting.ts'
import type { FoundValue } from './types.ts'

/** What the defaults depend on. */
export interface ConfigContext {
  /** Path of the YAML file; null = none. */
  readonly file: string | null
  readonly env: Readonly<Record<string, string | undefined>>
  /** The default of `node.name`. */
  readonly hostname: string
  /** The cluster key is not checked, because the caller is about to write it or reads it itself. */
  readonly isKeyOptional?: boolean
}

type Fields<Table extends Section<never>> = {
  readonly [Path in keyof Table as NonNullable<Table[Path]['field']>]: Table[Path]['defaultValue']
}

/** The values that were given. The sections make their parts of the configuration from them, and note here what is wrong. */
export class Given {
  readonly found: ReadonlyMap<string, FoundValue>
  readonly surroundings: ConfigContext
  readonly problems: ConfigProblem[] = []
  /** What is accepted but probably not meant. */
  readonly warnings: ConfigProblem[] = []

  constructor(found: ReadonlyMap<string, FoundValue>, surroundings: ConfigContext) {
    this.found = found
    this.surroundings = surroundings
  }

  /** The settings of a table that name a field, by that field. Each has the value that was given, or else its default. */
  fields<Table extends Section<never>>(table: Table): Fields<Table> {
    const get = this.reader(table)
    const named = Object.entries(table).filter(([, { field }]) => field !== null)
    return Object.fromEntries(named.map(([path, { field }]) => [field, get(path)]))
  }

  /** A function that reads one setting of a table by its path: the value that was given, or else its default. */
  reader<Table extends Section<never>>(
    table: Table,
  ): <Path extends keyof Table & string>(path: Path) => Table[Path]['defaultValue'] {
    return (path) => this.found.get(path)?.value ?? table[path]?.defaultValue
  }

  /** The place where a setting was given; null if it has its default. */
  where(key: string): string | null {
    return this.found.get(key)?.where ?? null
  }

  refuse(key: string, what: string, allowed: string | null = null): void {
    this.problems.push({ where: this.where(key), key, what, allowed })
  }

  warn(key: string, what: string): void {
    this.warnings.push({ where: this.where(key), key, what, allowed: null })
  }

  /** Whether the setting, or an entry of it, has a problem already. A second one would only follow from the first. */
  isRefused(key: string): boolean {
    return this.problems.some((problem) => problem.key === key || problem.key?.startsWith(`${key}.`))
  }
}
