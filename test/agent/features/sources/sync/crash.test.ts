// @long: run by `npm run test:long`

import { createHook } from 'node:async_hooks'
import fs from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import t, { type Test } from 'tap'
import { advance } from '../../../../../agent/features/sources/sync/target.ts'
import { NEVER, scratch } from '../../../../providers/sources/releases/folder.ts'
import { type Files, filesIn, Trees } from '../../../../providers/sources/releases/trees.ts'
import { safety } from '../../../../safety.ts'
import { targetOver } from './fixtures.ts'

const OLD = { same: 'same', 'a/page': 'old' }
const GOOD = { same: 'same', 'b/page': 'good' }
const BAD = { same: 'same', 'a/page': 'bad', bad: '' }

/** Copies of a folder in each state that `work` leaves it in between two calls of the file system: what a kill -9 could leave. */
async function statesDuring(
  t: Test,
  folder: string,
  work: () => Promise<unknown>,
): Promise<readonly string[]> {
  const top = scratch(t)
  const copies: string[] = []
  let last: Files = {}
  const calls = new Set<number>()
  const hook = createHook({
    init: (id, type) => void (/^(FSREQ|FILEHANDLE|PROCESSWRAP)/.test(type) && calls.add(id)),
    before(id) {
      if (!calls.has(id)) return
      const state = filesIn(folder)
      if (isDeepStrictEqual(state, last)) return
      last = state
      const copy = join(top, String(copies.length))
      fs.cpSync(folder, copy, { recursive: true, preserveTimestamps: true, verbatimSymlinks: true })
      copies.push(copy)
    },
  }).enable()
  await work().finally(() => hook.disable())
  return copies
}

for (const [what, next, last] of [
  ['succeeds', GOOD, GOOD],
  ['fails', BAD, OLD],
] as const) {
  t.test(
    `a crash at any step of a change whose command ${what} is made good by the next start`,
    async (t) => {
      const trees = new Trees()
      const folder = join(scratch(t), 'site')
      let now = Date.now()
      const first = targetOver(t, folder, trees, { keep: 1, clock: { wall: () => (now += 61_000) } })
      await advance(first.target, await first.wanted(OLD), false, NEVER)
      const wanted = await first.wanted(next)
      const states = await statesDuring(t, folder, async () => {
        await advance(first.target, wanted, false, NEVER).catch(() => {})
        await first.target.releases.prune(NEVER)
      })
      t.ok(states.length >= 15, `${states.length} states`)

      const faults: string[] = []
      for (const copy of states) {
        const isWhole = (path: string) =>
          [OLD, next].some((files) => isDeepStrictEqual(filesIn(join(copy, path)), files))
        const paths = ['current', ...fs.readdirSync(join(copy, 'releases')).map((name) => `releases/${name}`)]
        if (!paths.every(isWhole)) faults.push(`${copy} has half a tree`)
        const { target, runs } = targetOver(t, copy, trees)
        await advance(target, null, false, NEVER).catch(() => {})
        const current = await target.releases.current()
        if (runs().at(-1) !== current?.manifest.id)
          faults.push(`${copy}: the command has not seen the current release`)
        if (fs.existsSync(join(copy, 'current/bad')))
          faults.push(`${copy} stays on a release that has failed`)
        await advance(target, wanted, false, NEVER).catch(() => {})
        await target.releases.prune(NEVER)
        if (!isDeepStrictEqual(filesIn(join(copy, 'current')), last))
          faults.push(`${copy} ends on other files`)
        if (fs.readdirSync(join(copy, '.constellation/work')).length > 0)
          faults.push(`${copy} keeps leftovers`)
      }
      t.strictSame(faults, [], safety('a crash leaves whole releases, and loses no run of the command'))
    },
  )
}
