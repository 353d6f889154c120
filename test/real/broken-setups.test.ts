// @long: run by `npm run test:long`

import t from 'tap'
import { setupUnavailable, trial } from './broken-setups/trial.ts'

// One for each kind of probe. `npm run broken-setups` makes all.
for (const name of ['nat', 'dns-loop', 'service-on-loopback', 'bridge-routable']) {
  t.test(
    `doctor names the set-up ${name}, and nothing else`,
    { skip: setupUnavailable(name) ?? false, timeout: 100_000 },
    async (t) => {
      const { code, out, err } = await trial(name)
      t.equal(code, 0, name, { said: out + err })
    },
  )
}
