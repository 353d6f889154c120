import { AsyncLocalStorage } from 'node:async_hooks'

/** Holds the simulated process that the present code belongs to, and nothing outside a world. */
export const context = new AsyncLocalStorage<object | undefined>()
