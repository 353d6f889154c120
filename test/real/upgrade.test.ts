// @long: run by `npm run test:long`

import t from 'tap'
import { lacksCommit, OLD_COMMITS, unpack } from './upgrade/old-release.ts'
import { upgrade } from './upgrade/upgrade.ts'

// The short form of `npm run upgrade`.
for (const commit of OLD_COMMITS) {
  t.test(
    `three agents of ${commit} are upgraded under load`,
    { skip: lacksCommit(commit), timeout: 115_000 },
    async (t) => {
      const old = t.testdir()
      unpack(commit, old, 'ours')
      await upgrade(t, { old, rounds: 1, isThorough: false })
    },
  )
}
