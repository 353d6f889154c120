import { compareText } from '../../../runtime/text.ts'
import { isNamed, isTemplate, type PreparedQuery } from './query.ts'
import { compileTemplate, type Render } from './template.ts'

/** A query is the same object until it changes, so its template is compiled once. */
const renders = new WeakMap<PreparedQuery, Render>()

/** The queries of one moment. Ids and names match in any case. No lookup takes longer because there are more queries. */
export class QueryTable {
  /** Sorted by id. */
  readonly all: readonly PreparedQuery[]
  readonly #byId = new Map<string, PreparedQuery>()
  readonly #byName = new Map<string, PreparedQuery>()
  /** The lengths of the names of templates, longest first. */
  readonly #prefixLengths: readonly number[]
  /** What follows a dot in a name. */
  readonly #suffixes = new Set<string>()

  constructor(queries: readonly PreparedQuery[]) {
    this.all = queries.toSorted((a, b) => compareText(a.ID, b.ID))
    const lengths = new Set<number>()
    for (const query of this.all) {
      this.#byId.set(query.ID, query)
      const name = query.Name.toLowerCase()
      // A restore keeps what a session holds, and may bring back another query of that name.
      if (!isNamed(query) || this.#byName.get(name)?.Session) continue
      this.#byName.set(name, query)
      if (isTemplate(query)) lengths.add(name.length)
      for (let dot = name.indexOf('.'); dot !== -1; dot = name.indexOf('.', dot + 1))
        this.#suffixes.add(name.slice(dot + 1))
    }
    this.#prefixLengths = [...lengths].sort((a, b) => b - a)
  }

  withId(id: string): PreparedQuery | undefined {
    return this.#byId.get(id.toLowerCase())
  }

  named(name: string): PreparedQuery | undefined {
    return this.#byName.get(name.toLowerCase())
  }

  /** Whether the name of a query ends with this after a dot. @param name in lower case */
  isAbove(name: string): boolean {
    return this.#suffixes.has(name)
  }

  /**
   * The query with this id, else with this name, else the template with the longest prefix of it. A template comes filled in.
   * It cannot be run by its id, which gives `template`.
   * @throws QueryTemplateError for a template that another release has stored and this one cannot read
   */
  resolve(idOrName: string): PreparedQuery | 'template' | undefined {
    const identified = this.withId(idOrName)
    if (identified !== undefined) return isTemplate(identified) ? 'template' : identified
    const query = this.named(idOrName) ?? this.#templateFor(idOrName.toLowerCase())
    if (query === undefined || !isTemplate(query)) return query
    const render = renders.get(query) ?? compileTemplate(query)
    renders.set(query, render)
    return { ...query, Service: render(idOrName) }
  }

  #templateFor(name: string): PreparedQuery | undefined {
    for (const length of this.#prefixLengths) {
      const query = length < name.length ? this.#byName.get(name.slice(0, length)) : undefined
      if (query !== undefined && isTemplate(query)) return query
    }
    return undefined
  }
}
