import { currentProcess, type Process } from '../../kernel/process.ts'

/** What Compose prints before it exits with 1. */
export class ComposeFailure extends Error {}

/** Fails the scene, because the fake cannot tell what the real Compose would do. */
export function refuse(what: string): never {
  return (currentProcess() as Process).host.world.refuse(`${what} in Compose`)
}

/** Refuses an object that has other fields than these. */
export function demandOnly(fields: object, known: readonly string[], owner: string): void {
  const unknown = Object.keys(fields).find((field) => !known.includes(field))
  if (unknown !== undefined) refuse(`the field ${unknown} of ${owner}`)
}
