// @long: run by `npm run test:long`

import { join } from 'node:path'
import t from 'tap'
import { inNamespaces } from './broken-setups/trial.ts'
import { unavailable } from './docker/own-namespace.ts'
import { SCENARIOS } from './new-address/scenarios.ts'

const INSIDE = join(import.meta.dirname, 'new-address/inside.ts')
const TIMEOUT_MS = 450_000

t.setTimeout(TIMEOUT_MS)

t.test(
  'hosts whose addresses change',
  { skip: unavailable(['curl']) ?? false, timeout: TIMEOUT_MS },
  async (t) => {
    // They mostly wait, so they run side by side.
    await Promise.all(
      Object.keys(SCENARIOS).map(async (name) => {
        const { code, out, err } = await inNamespaces(INSIDE, name)
        t.equal(code, 0, name, { said: out + err })
      }),
    )
  },
)
