/* Loads tap with `world/node/domain.ts` in place of its costly library. `run.ts` passes this to `--import` for short files. */

import { registerHooks } from 'node:module'

const DOMAIN = new URL('./world/node/domain.ts', import.meta.url).href
const hooks = registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier === 'async-hook-domain' ? DOMAIN : specifier, context),
})
await import('tap')
hooks.deregister()
