import { readFileSync } from 'node:fs'

/** Tells whether a test file is a package trial. */
export function isTrial(file: string): boolean {
  return file.endsWith('.trial.ts')
}

/** Tells whether a test file is too long for `npm test`: it has the line `// @long`, or is a package trial. */
export function isLong(file: string): boolean {
  return isTrial(file) || /^\/\/ @long\b/m.test(readFileSync(file, 'utf8'))
}
