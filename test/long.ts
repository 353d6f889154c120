import { readFileSync } from 'node:fs'

/** Tells whether a test file belongs to `npm run test:long` instead of `npm test`. */
export function isLong(file: string): boolean {
  return /^\/\/ @long\b/m.test(readFileSync(file, 'utf8'))
}
