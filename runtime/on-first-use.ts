import { createRequire } from 'node:module'

/**
 * Answers a function that loads a module at its first call, so that an agent which never needs the module does not hold it. Unlike
 * `import()` it does not wait, so nothing can happen between the need and the use. The build knows only this form, with the same
 * text twice, and refuses any other:
 *
 *     const writerModule = onFirstUse<typeof import('./writer.ts')>(import.meta, './writer.ts')
 */
export function onFirstUse<Module>(importer: ImportMeta, specifier: string): () => Module {
  let loaded: Module | undefined
  return () => (loaded ??= createRequire(importer.url)(specifier) as Module)
}
