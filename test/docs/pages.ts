import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { codeInColumn, section } from '../../scripts/lint/markdown.ts'

/** The folder of the project. */
export const ROOT = join(import.meta.dirname, '../..')

/** Every page for people: those beside the README and all below docs/. */
export const PAGES: readonly string[] = [
  ...readdirSync(ROOT),
  ...readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' }).map((path) => `docs/${path}`),
].filter((path) => path.endsWith('.md'))

/** The text of a file of the project. */
export function page(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8')
}

/** The blocks of code of a page, with the language they name ("" for none). */
export function codeBlocks(text: string): readonly { readonly language: string; readonly code: string }[] {
  return [...text.matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(([, language = '', code = '']) => ({
    language,
    code,
  }))
}

export { codeInColumn, section }
