/** Characters that nobody sees: controls of a terminal, ends of lines, and those that turn the direction of text. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu
const SHORT: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/**
 * The text with invisible characters written as in JSON, such as `\n` and `\u001b`. Text from elsewhere then stays on its
 * line and gives no orders to a terminal. JSON keeps its meaning.
 */
export function visible(text: string): string {
  return text.replace(INVISIBLE, (character) => SHORT[character] ?? escaped(character))
}

/** The lines of an error's stack. A line break in a message begins no line, unless what follows looks like a stack. */
export function stackLines(stack: string): string[] {
  return stack.split(/\n(?=\s+at |caused by: )/).map(visible)
}

function escaped(character: string): string {
  const units = Array.from({ length: character.length }, (_, i) => character.charCodeAt(i))
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, '0')}`).join('')
}
