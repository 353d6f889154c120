import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import t from 'tap'
import { lacksCommit, OLD_COMMIT, unpack } from './old-release.ts'
import { upgrade } from './upgrade.ts'

const TIMEOUT_MS = 900_000

const { from } = parseArgs({ options: { from: { type: 'string', default: OLD_COMMIT } } }).values
const isCheckout = ['agent/main.ts', 'node_modules'].every((part) => existsSync(join(from, part)))
if (!isCheckout && lacksCommit(from)) {
  process.stderr.write(
    `${from} is neither a commit of this history nor a checkout after npm ci; name one with --from\n`,
  )
  process.exit(64)
}

t.setTimeout(TIMEOUT_MS)
t.test(`three agents of ${from} are upgraded under load`, { timeout: TIMEOUT_MS }, async (t) => {
  const old = isCheckout ? resolve(from) : mkdtempSync(join(tmpdir(), 'constellation-old-'))
  if (!isCheckout) {
    t.teardown(() => rmSync(old, { recursive: true }))
    unpack(from, old, 'own')
  }
  await upgrade(t, { old, rounds: 10, isThorough: true })
})
