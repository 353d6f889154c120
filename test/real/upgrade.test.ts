import t from 'tap'
import { lacksCommit, OLD_COMMIT, unpack } from './upgrade/old-release.ts'
import { upgrade } from './upgrade/upgrade.ts'

// The short form of `npm run upgrade`.
t.test(
  'three agents of 0.1.0 are upgraded under load',
  { skip: lacksCommit(OLD_COMMIT), timeout: 115_000 },
  async (t) => {
    const old = t.testdir()
    unpack(OLD_COMMIT, old, 'ours')
    await upgrade(t, { old, rounds: 1, isThorough: false })
  },
)
