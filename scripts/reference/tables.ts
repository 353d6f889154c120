/** A generated block of a page: its first line, the kind and the prefixes in that line, and its last line. */
const BLOCK = /^(<!-- (\w+) from scripts\/docs\.ts:?([^>]*)-->)\n.*?^(<!-- end -->)$/gms

/** A row of a generated table, with the name by which a block selects it. */
export interface Row {
  readonly name: string
  readonly cells: readonly string[]
}

/** A Markdown table without a newline at the end. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  // A pipe ends a cell, even inside code.
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(head), `${'|---'.repeat(head.length)}|`, ...rows.map(line)].join('\n')
}

/** Replaces the content of each block that begins with `<!-- KIND from scripts/docs.ts: PREFIX … -->` and ends with `<!-- end -->`. */
export function withBlocks(
  text: string,
  kind: string,
  content: (prefixes: readonly string[]) => string,
): string {
  return text.replace(BLOCK, (block, begin: string, its: string, prefixes: string, end: string) =>
    its === kind ? `${begin}\n${content(wordsOf(prefixes))}\n${end}` : block,
  )
}

/**
 * Puts each row into the block that has the longest prefix of its name.
 * @throws Error if no block takes a row, or if a block stays empty
 */
export function withRows(text: string, kind: string, head: readonly string[], rows: readonly Row[]): string {
  const prefixes = [...text.matchAll(BLOCK)]
    .flatMap(([, , its, words = '']) => (its === kind ? wordsOf(words) : []))
    .toSorted((a, b) => b.length - a.length)
  const placed = rows.map(({ name, cells }) => {
    const prefix = prefixes.find((each) => name.startsWith(each))
    if (prefix === undefined)
      throw new Error(
        `no block of ${kind} takes ${name}: add its prefix to a line <!-- ${kind} from scripts/docs.ts: PREFIX --> in docs/reference`,
      )
    return { prefix, cells }
  })
  return withBlocks(text, kind, (own) => {
    const taken = placed.filter(({ prefix }) => own.includes(prefix)).map(({ cells }) => cells)
    if (taken.length === 0) throw new Error(`no ${kind} begin with ${own.join(' or ')}`)
    return table(head, taken)
  })
}

/** The names as code, with commas between them. */
export function codeList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ')
}

function wordsOf(text: string): readonly string[] {
  return text.match(/\S+/g) ?? []
}
