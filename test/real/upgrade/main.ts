import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import t from 'tap'
import { lacksCommit, OLD_COMMITS, unpack } from './old-release.ts'
import { upgrade } from './upgrade.ts'

const TIMEOUT_MS = 900_000

const { values } = parseArgs({
  options: { from: { type: 'string', multiple: true, default: [...OLD_COMMITS] } },
})
const isCheckout = (from: string) =>
  ['agent/main.ts', 'node_modules'].every((part) => existsSync(join(from, part)))
const unknown = values.from.find((from) => !isCheckout(from) && lacksCommit(from))
if (unknown !== undefined) {
  process.stderr.write(
    `${unknown} is neither a commit of this history nor a checkout after npm ci; name one with --from\n`,
  )
  process.exit(64)
}

t.setTimeout(TIMEOUT_MS * values.from.length)
for (const from of values.from) {
  t.test(`three agents of ${from} are upgraded under load`, { timeout: TIMEOUT_MS }, async (t) => {
    const old = isCheckout(from) ? resolve(from) : mkdtempSync(join(tmpdir(), 'constellation-old-'))
    if (!isCheckout(from)) {
      t.teardown(() => rmSync(old, { recursive: true }))
      unpack(from, old, 'own')
    }
    await upgrade(t, { old, rounds: 10, isThorough: true })
  })
}
