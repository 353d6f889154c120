// @long: run by `npm run test:long`

import { type Scenario, scenariosTest } from './cluster.ts'
import { checkDecides } from './healthy/checks.ts'
import { commandLine } from './healthy/command-line.ts'
import { foreignNodes } from './healthy/foreign-nodes.ts'
import { fullStore, KEYS_MAX } from './healthy/full-store.ts'
import { hostileInput } from './healthy/hostile-input.ts'
import { keysAcrossNodes } from './healthy/keys.ts'
import { saveAndRestore } from './healthy/snapshot.ts'
import { webPages } from './healthy/web-pages.ts'

/** These two wait for seconds until somebody is cut off, so they do it at the same time. */
const uninvited: Scenario = async (t, cluster) => {
  const scenarios = {
    'nodes with another key or cluster name, and one that finds nobody, are in no cluster': foreignNodes,
    'junk at the ports is refused and costs nothing': hostileInput,
  }
  t.jobs = 2
  await Promise.all(
    Object.entries(scenarios).map(([sentence, scenario]) =>
      t.test(sentence, { buffered: true }, (t) => scenario(t, cluster)),
    ),
  )
}

// The first two count what is there, so they come first.
scenariosTest(
  'three nodes that nothing happens to',
  { nodes: 3, env: { CONSTELLATION_KV_KEYS_MAX: String(KEYS_MAX) } },
  {
    'a snapshot saved through one node and restored through another': saveAndRestore,
    'the command line against a real cluster': commandLine,
    'a key written on one node is there on the others': keysAcrossNodes,
    'a registered service is on every node, and its check decides': checkDecides,
    'a web page writes nothing through a follower': webPages,
    'a full store refuses new keys on every node': fullStore,
    'who is not invited gets nothing': uninvited,
  },
)
