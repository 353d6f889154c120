import type { Test } from 'tap'
import { simulate } from '../simulate.ts'

/**
 * Runs `observe` on the real machine and in a world, each time with an empty folder, and demands the same result. It should
 * return what the product relies on, and nothing that differs between two real runs.
 */
export async function sameInBoth<Seen>(t: Test, observe: (folder: string) => Promise<Seen>): Promise<Seen> {
  const real = await observe(t.testdir())
  await simulate(async ({ hosts: [laptop] }) => {
    laptop?.makeFolder('/srv/contract')
    t.strictSame(await observe('/srv/contract'), real, 'the world does as the real machine does')
  })
  return real
}

/** The result of a call, or the code of its error. */
export function outcome(call: () => unknown): Promise<unknown> {
  return Promise.try(call).catch((error) => ({ failed: error.code ?? error.message }))
}
