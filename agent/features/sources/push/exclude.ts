import { InvalidArgumentError } from 'commander'

/** Whether to leave out a path, which is relative to the pushed folder. */
export type Excludes = (path: string, isFolder: boolean) => boolean

const PIECE = /(?<=^|\/)\*\*(?:\/|$)|\*+|\?|\[[^/][^\]/]*\]|\\?./gsu

/**
 * Patterns as in .gitignore, without `!`. One with a `/` before its end counts from the top, any other at every depth.
 * @throws InvalidArgumentError for a pattern that is none
 */
export function excluding(patterns: readonly string[]): Excludes {
  const expressions = patterns.map(expressionOf)
  return (path, isFolder) => expressions.some((each) => each.test(isFolder ? `${path}/` : path))
}

function expressionOf(pattern: string): RegExp {
  if (pattern.startsWith('!'))
    throw new InvalidArgumentError('A pattern cannot take another back; write \\! for a name with "!".')
  const body = pattern.replace(/\/+$/, '')
  const start = body.includes('/') ? '^' : '(?:^|/)'
  const pieces = body.replace(/^\.?\/+/, '').replace(PIECE, sourceOf)
  try {
    return new RegExp(`${start}${pieces}${body === pattern ? '/?' : '/'}$`, 'su')
  } catch {
    throw new InvalidArgumentError('A range in [ ] must begin with its lower end.')
  }
}

function sourceOf(piece: string): string {
  if (piece === '**/') return '(?:.*/)?'
  if (piece === '?') return '[^/]'
  // Without the look ahead, "logs/*" would match the folder "logs/" itself.
  if (piece.startsWith('*')) return '(?!(?<=/)$)[^/]*'
  if (!piece.startsWith('[') || piece.length === 1) return RegExp.escape(piece.replace(/^\\(?=.)/s, ''))
  const set = piece.slice(1, -1).replace(/[\\[\]]/g, '\\$&')
  return `(?!/)[${set.replace(/^!/, '^')}]`
}
