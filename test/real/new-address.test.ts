// @long: run by `npm run test:long`

import { join } from 'node:path'
import t from 'tap'
import { inNamespaces } from './broken-setups/trial.ts'
import { unavailable } from './docker/own-namespace.ts'
import { SCENARIOS } from './new-address/scenarios.ts'

t.setTimeout(400_000)
t.jobs = 2

for (const name of Object.keys(SCENARIOS)) {
  t.test(name, { skip: unavailable(['curl']) ?? false, timeout: 200_000 }, async (t) => {
    const { code, out, err } = await inNamespaces(join(import.meta.dirname, 'new-address/inside.ts'), name)
    t.equal(code, 0, name, { said: out + err })
  })
}
