// @long: run by `npm run test:long`

import { scenariosTest } from './cluster.ts'
import { locksOfCommands } from './sessions/command-line.ts'
import { deathOfAgent } from './sessions/death-of-agent.ts'
import { decisions, VALUE_BYTES } from './sessions/decisions.ts'

/** The strictest settings: a session ends as soon as its TTL has passed. */
const env = {
  CONSTELLATION_SESSIONS_TTL_MIN: '1s',
  CONSTELLATION_SESSIONS_TTL_FACTOR: '1',
  CONSTELLATION_KV_VALUE_BYTES_MAX: String(VALUE_BYTES),
}

scenariosTest(
  'sessions and locks on three nodes',
  { nodes: 3, env },
  {
    'keys, sessions, transactions and streams': decisions,
    'the command line on keys, sessions and locks': locksOfCommands,
    'a killed agent loses the locks that depend on it': deathOfAgent,
  },
)
