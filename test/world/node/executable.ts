import { replace, replaceValues } from './replace.ts'

/** Lets the product take itself for the executable of its package, which needs no shared library. */
export function replaceExecutable(): void {
  // An import would fix the exports for good: `syncBuiltinESMExports` skips this module.
  replace(process.getBuiltinModule('node:sea'), { isSea: () => true })
  replaceValues(process, {
    argv: ({ argv }) => [argv[0], ...argv],
    report: () => ({ getReport: () => ({ sharedObjects: [] }) }),
  })
}
