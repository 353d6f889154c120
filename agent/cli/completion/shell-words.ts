/** The quote that is open at the end of a text; '' for none. */
type Quote = '' | "'" | '"'

/** A command line up to the cursor. */
interface TypedLine {
  /** The finished words, without their quotes. */
  readonly words: readonly string[]
  /** The beginning of the word at the cursor. */
  readonly current: string
  readonly quote: Quote
}

/** Splits an unfinished command line as a shell does. It expands nothing. */
export function splitLine(line: string): TypedLine {
  const words: string[] = []
  let current: string | null = null
  let quote: Quote = ''
  for (let i = 0; i < line.length; i++) {
    const character = line.charAt(i)
    if (quote === '' && ' \t\n'.includes(character)) {
      if (current !== null) words.push(current)
      current = null
      continue
    }
    current ??= ''
    const escapes = quote === '' || (quote === '"' && '$`"\\'.includes(line.charAt(i + 1)))
    if (character === '\\' && escapes) current += line.charAt(++i)
    else if (character === quote) quote = ''
    else if (quote === '' && (character === "'" || character === '"')) quote = character
    else current += character
  }
  return { words, current: current ?? '', quote }
}

/**
 * What bash has to insert behind `kept` so that the word at the cursor becomes `word`. Unlike zsh and fish, bash quotes nothing
 * by itself, and replaces only the part of a word behind an open quote, a colon or an equals sign.
 */
export function bashReplacement(kept: TypedLine, word: string): string {
  const rest = word.slice(kept.current.length)
  if (kept.quote === '') return rest.replace(/[^\w/.,+%\u0080-\uffff-]/g, '\\$&')
  const quoted =
    kept.quote === "'"
      ? rest.replaceAll("'", "'\\''")
      : rest.replace(/[$`"\\]/g, '\\$&').replaceAll('!', '"\\!"')
  // Readline takes a quote at either end of the text for the one that opens or closes the word.
  return `${quoted.startsWith(kept.quote) ? kept.quote : ''}${quoted}${quoted.endsWith(kept.quote) ? kept.quote : ''}`
}
