// @long: run by `npm run test:long`

import { scenariosTest } from './cluster.ts'
import { movedAndWiped } from './identity/moved-and-wiped.ts'
import { recoverFromOne } from './identity/recover.ts'
import { copies } from './identity/twin.ts'

scenariosTest(
  'who is who in a cluster of three',
  { nodes: 3 },
  {
    'a copy of a data_dir gets nothing while the node it is of runs': copies,
    'a node may move to another address, but never forget what it stored': movedAndWiped,
    'a cluster that lost two of three for good is recovered out of the third': recoverFromOne,
  },
)
